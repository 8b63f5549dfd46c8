"use strict";
// Objections: statements that concern a measurement, by the ids of core/receipt (objection.go).

var lacre = lacre || {};

/**
 * @typedef {object} Objection
 * @property {string} id
 * @property {string} text in English
 * @property {string} [of] meter, module or certificate
 * @property {string} [from]
 * @property {string} [until]
 * @property {string} [stated]
 * @property {string} [recorded]
 * @property {number} record
 * @property {string} [why]
 * @property {boolean} [sameValue] corrected parameters differ only in site or seal
 */

/**
 * @typedef {object} CorrectedField a Change of core/receipt
 * @property {"site" | "lane" | "coordinates" | "seal" | "table" | "rate" | "module" | "parameter"} what
 * @property {string} [name] of a parameter
 * @property {string} from
 * @property {string} to
 */

lacre.againstWords = lacre.words({
  en: {
    meterSuspended: "Meter {of} was suspended.",
    meterDecommissioned: "Meter {of} was permanently taken out of service.",
    meterSealBroken: "The seal of meter {of} was reported broken.",
    meterKeyCompromised: "The signing key of meter {of} may have been compromised.",
    meterCorrected: "A statement about meter {of} was corrected.",
    meterChanged: "The registered data of meter {of} were changed.",
    verificationReplaced: "The verification that covered this measurement was replaced by certificate {of}.",
    moduleSuspended: "The approval of the software {of} was suspended.",
    moduleWithdrawn: "The approval of the software {of} was withdrawn.",
    moduleSuperseded: "The software {of} was replaced by another one.",
    moduleValidityChanged: "The approval of the software {of} was given a different validity period.",
    moduleChanged: "The approval of the software {of} was changed.",
    parametersCorrected: "The meter's parameters, from which this value was computed, were corrected.",
    registrationCorrected: "The meter's registered data were corrected, without changing the value.",
    meterDoubted: "The measurements of meter {of} are in doubt.",
    moduleDoubted: "The measurements that the software {of} computed are in doubt.",
    parametersDoubted: "The measurements with these parameters of the meter are in doubt.",
    verificationDoubted: "The measurements under this verification of the meter are in doubt.",
    meterUnverified: "Meter {of} was not verified for the whole time of this measurement.",
    meterEquivocated: "The key of meter {of} signed two different measurements under one number.",
    canaryRevealed: "This is a signal of test {of}, and not a real measurement.",
    from: "This applies from {time}.",
    fromUntil: "This applies from {time} until {until}.",
    stated: "It was stated on {time}.",
    statedIn: "It was stated in record {record} of the ledger.",
    why: "Stated reason: ",
    changes: "What was corrected",
    insteadOf: "instead of",
    absent: "(none)",
    site: "site",
    lane: "lane",
    coordinates: "coordinates",
    seal: "seal",
    table: "national table",
    rate: "sample rate",
    module: "software",
  },
  "pt-BR": {
    meterSuspended: "O medidor {of} foi suspenso.",
    meterDecommissioned: "O medidor {of} foi retirado de serviço definitivamente.",
    meterSealBroken: "O lacre do medidor {of} foi declarado rompido.",
    meterKeyCompromised: "A chave de assinatura do medidor {of} pode ter sido comprometida.",
    meterCorrected: "Uma declaração sobre o medidor {of} foi corrigida.",
    meterChanged: "O cadastro do medidor {of} foi alterado.",
    verificationReplaced: "A verificação que cobria esta medição foi substituída pelo certificado {of}.",
    moduleSuspended: "A aprovação do software {of} foi suspensa.",
    moduleWithdrawn: "A aprovação do software {of} foi revogada.",
    moduleSuperseded: "O software {of} foi substituído por outro.",
    moduleValidityChanged: "O prazo de validade da aprovação do software {of} foi alterado.",
    moduleChanged: "A aprovação do software {of} foi alterada.",
    parametersCorrected: "Os parâmetros do medidor, com que este valor foi calculado, foram corrigidos.",
    registrationCorrected: "O cadastro do medidor foi corrigido, sem alterar o valor.",
    meterDoubted: "Há dúvida sobre as medições do medidor {of}.",
    moduleDoubted: "Há dúvida sobre as medições calculadas pelo software {of}.",
    parametersDoubted: "Há dúvida sobre as medições feitas com estes parâmetros do medidor.",
    verificationDoubted: "Há dúvida sobre as medições feitas sob esta verificação do medidor.",
    meterUnverified: "O medidor {of} não tinha verificação válida durante todo o período desta medição.",
    meterEquivocated: "A chave do medidor {of} assinou duas medições diferentes com o mesmo número.",
    canaryRevealed: "Este é um sinal do teste {of}, e não uma medição real.",
    from: "Isso vale a partir de {time}.",
    fromUntil: "Isso vale de {time} até {until}.",
    stated: "Declarado em {time}.",
    statedIn: "Declarado no registro {record}.",
    why: "Motivo declarado: ",
    changes: "O que foi corrigido",
    insteadOf: "em vez de",
    absent: "(não consta)",
    site: "local",
    lane: "faixa",
    coordinates: "coordenadas",
    seal: "lacre",
    table: "tabela nacional",
    rate: "taxa de amostragem",
    module: "software",
  },
});

/**
 * Renders one objection.
 * @param {Objection} o
 * @returns {HTMLElement}
 */
lacre.objection = (o) => {
  const { el, againstWords: t } = lacre;
  const time = lacre.time(o.from || ""), until = lacre.time(o.until || "");
  const id = o.sameValue ? "registrationCorrected" : o.id;
  return el("li", null,
    el("strong", null, lacre.said(t(/** @type {any} */ (id), { of: o.of || "" }))), " ",
    o.from && t(o.until ? "fromUntil" : "from", { time, until }) + " ",
    o.stated ? t("stated", { time: lacre.time(o.stated) }) : t("statedIn", { record: lacre.number(o.record) }),
    o.why && [" ", t("why"), lacre.said(o.why)]);
};

/**
 * Renders what corrections changed, as one entry of a list of facts.
 * @param {CorrectedField[]} changes
 * @param {boolean} builtIn whether the module is built in
 * @returns {HTMLElement[]}
 */
lacre.correctedFields = (changes, builtIn) => {
  const { el, againstWords: t } = lacre;
  /** @param {CorrectedField} c */
  const item = (c) => {
    const written = ["parameter", "rate", "coordinates"].includes(c.what) ? lacre.numbers : String;
    /** @param {string} text */
    const value = (text) => text ? lacre.said(written(text)) : t("absent");
    const label = c.what === "parameter" ? lacre.said(lacre.parameterName(c.name || "", builtIn)) : t(c.what);
    return el("div", null, label, ": ", el("b", null, value(c.to)), ` ${t("insteadOf")} `, value(c.from));
  };
  return [el("dt", null, t("changes")), el("dd", { id: "changes" }, changes.map(item))];
};
