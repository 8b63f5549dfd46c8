"use strict";
// Renders an assessment (core/receipt, Assessment) in the reader's language. Nothing is decided here.

var lacre = lacre || {};

/** @typedef {"forged" | "uncheckable" | "refused" | "late" | "canary" | "contested" | "corrected" | "unknown" |
 *   "unchallenged"} Outcome */
/** @typedef {"none" | "certified" | "recalculated"} ValueKind */
/**
 * @typedef {object} Assessment
 * @property {Outcome} outcome
 * @property {Outcome[]} [also]
 * @property {ValueKind} use
 * @property {ValueKind} show
 * @property {string} [problem] in English
 * @property {string} [refusal]
 * @property {Objection[]} [objections]
 * @property {string} [asOf]
 * @property {string[]} [caveats]
 * @property {("standing" | "register" | "table" | "bundle")[]} [missing] the files that a fuller answer needs
 */
/** @typedef {{from: string, until: string, assessment?: Assessment, standing?: string}} Period of captures */

lacre.assessmentWords = lacre.words({
  en: {
    forged: "This record is not genuine",
    uncheckable: "This record cannot be checked",
    beyondEpoch: "Not usable: either a recovery dropped this file's block, or retired keys were misused",
    refused: "No value: {reason}",
    late: "No legal effect: the measurement arrived after the deadline",
    canary: "Test signal: this is not a real measurement",
    contested: "Contested: {reason}",
    corrected: "Corrected: the {device}'s parameters were wrong",
    correctedNoValue: "Corrected: do not use the certified value",
    unknown: "Genuine. Later objections could not be checked",
    alsoUnknown: "Later objections could not be checked completely",
    tableUnproven: "The tolerance could not be checked",
    unsettled: "Not confirmed: the keys that signed this record have been replaced",
    unchallenged: "Genuine, and unchallenged as of {day}",
    noValueFlags: "No value to use: the {device} reported error flags",
    noValueUncertain: "No value to use: the measurement is too uncertain",
    noValueTolerance: "No value to use: the tolerance could not be deducted",
    periodUnchallenged: "Unchallenged as of {day}",
    device: "meter",
    speedDevice: "meter",
    fromUntil: "{from} to {until}",

    meterSuspended: "the {device} was suspended for the time of this measurement",
    meterDecommissioned: "the {device} was later declared out of service for the time of this measurement",
    meterSealBroken: "the seal was later found broken",
    meterKeyCompromised: "the {device}'s key was later reported compromised",
    meterEquivocated: "the {device}'s key signed a counter twice",
    meterCorrected: "after a correction, the {device} was not in service at the time",
    meterChanged: "the {device}'s data were later changed",
    verificationReplaced: "the {device}'s verification no longer covers the time of this measurement",
    meterUnverified: "the {device} was not verified for the whole time of this measurement",
    moduleSuspended: "the software's approval was later suspended for the time of this measurement",
    moduleWithdrawn: "the software's approval was later withdrawn",
    moduleSuperseded: "the software was later declared superseded for the time of this measurement",
    moduleValidityChanged: "the software's approval no longer covers the time of this measurement",
    moduleChanged: "the software's approval was later changed",
    meterDoubted: "a notified body doubts this {device}'s measurements at that time",
    moduleDoubted: "a notified body doubts this software's results at that time",
    parametersDoubted: "a notified body doubts the {device}'s parameters",
    verificationDoubted: "a notified body doubts the {device}'s verification",

    developmentNetwork: "Development network: no legal effect",
    clockNotSynchronised: "The {device}'s clock was not synchronised",
    statusFlags: "The {device} reported error flags, so there is no value to use",
    importerOnly: "Only the importer checked the charging station's signature",
    countsOnly: "Only the conversion of counts to energy can be recomputed. The meter is trusted to have counted " +
      "correctly, and to have dated its intervals",
    registrationCorrected: "A later correction of the {device}'s registered data changes no value",
    periodUnknown: "The times in the record are unusable, so objections were checked only for the time of signing",
    ledgerUnconfirmed: "It could not be confirmed that today's ledger contains this record",
    equivocationsUnproven: "Whether the {device}'s key signed a counter twice rests on one replica's word",
    signersReplaced: "Anyone who obtained the retired keys could have forged this record",
    signedBeyondEpoch: "The signatures are valid, but the ledger retired those keys before this block. Keep this " +
      "file as evidence, and request the measurement again: the ledger may still have it",
    toleranceUnknown: "There is no value to use: a legal tolerance applies or may apply, and could not be deducted",
    tooUncertain: "The measurement's uncertainty is larger than the tolerance, so no penalty may be based on it",
    why: "Stated reason: ",
  },
  "pt-BR": {
    forged: "Este registro não é autêntico",
    uncheckable: "Não é possível conferir este registro",
    beyondEpoch: "Não utilizável: ou uma recuperação da rede descartou o bloco deste arquivo, ou houve uso indevido " +
      "de chaves desativadas",
    refused: "Sem valor medido: {reason}",
    late: "Sem efeito legal: a medição chegou fora do prazo",
    canary: "Sinal de teste: não é uma medição real",
    contested: "Medição contestada: {reason}",
    corrected: "Medição corrigida: os parâmetros do {device} estavam errados",
    correctedNoValue: "Medição corrigida: não use o valor certificado",
    unknown: "Medição autêntica. Não foi possível conferir se houve contestação",
    alsoUnknown: "Não foi possível conferir se há outras contestações",
    tableUnproven: "Não foi possível conferir a tolerância",
    unsettled: "Autenticidade não confirmada: as chaves que assinaram este registro foram substituídas",
    unchallenged: "Medição autêntica, sem contestação até {day}",
    noValueFlags: "Sem valor a usar: o {device} sinalizou erros",
    noValueUncertain: "Sem valor a usar: a medição é incerta demais",
    noValueTolerance: "Sem valor a usar: não foi possível descontar a tolerância",
    periodUnchallenged: "Sem contestação até {day}",
    device: "medidor",
    speedDevice: "radar",
    fromUntil: "Das {from} às {until}",

    meterSuspended: "o {device} foi suspenso para o período desta medição",
    meterDecommissioned: "o {device} foi desativado com efeito retroativo",
    meterSealBroken: "constatou-se depois que o lacre estava rompido",
    meterKeyCompromised: "a chave do {device} foi declarada comprometida",
    meterEquivocated: "a chave do {device} assinou duas medições com o mesmo número",
    meterCorrected: "segundo uma correção, o {device} não estava em serviço na ocasião",
    meterChanged: "os dados do {device} foram alterados depois",
    verificationReplaced: "a verificação do {device} deixou de cobrir essa data",
    meterUnverified: "o {device} não tinha verificação válida durante todo o período desta medição",
    moduleSuspended: "a aprovação do software foi suspensa com efeito retroativo",
    moduleWithdrawn: "a aprovação do software foi revogada",
    moduleSuperseded: "o software foi substituído com efeito retroativo",
    moduleValidityChanged: "a aprovação do software deixou de cobrir essa data",
    moduleChanged: "a aprovação do software foi alterada depois",
    meterDoubted: "um órgão metrológico questiona as medições do {device} nesse período",
    moduleDoubted: "um órgão metrológico questiona os resultados do software nesse período",
    parametersDoubted: "um órgão metrológico questiona os parâmetros do {device}",
    verificationDoubted: "um órgão metrológico questiona a verificação do {device}",

    developmentNetwork: "Rede de testes: sem efeito legal",
    clockNotSynchronised: "O relógio do {device} não estava sincronizado",
    statusFlags: "O {device} sinalizou erros; por isso, não há valor a usar",
    importerOnly: "Só quem importou os dados conferiu a assinatura da estação de recarga",
    countsOnly: "Só a conversão de pulsos em energia pode ser recalculada. A contagem dos pulsos e os horários dos " +
      "intervalos dependem da confiança no medidor",
    registrationCorrected: "Uma correção posterior do cadastro do {device} não altera nenhum valor",
    periodUnknown: "Os horários do registro não são confiáveis, por isso só se conferiu se há contestação para o " +
      "momento da assinatura",
    ledgerUnconfirmed: "Não foi possível confirmar que o livro de registros de hoje contém este registro",
    equivocationsUnproven: "Só há a palavra de uma réplica sobre se a chave do {device} assinou duas medições com " +
      "o mesmo número",
    signersReplaced: "Quem tiver obtido as chaves desativadas pode ter forjado este registro",
    signedBeyondEpoch: "As assinaturas são válidas, mas o livro de registros desativou essas chaves antes deste " +
      "bloco. Guarde este arquivo como prova e peça a medição de novo: o livro talvez ainda a tenha",
    toleranceUnknown: "Não há valor a usar: pode haver uma tolerância legal, e não foi possível descontá-la",
    tooUncertain: "A incerteza da medição é maior que a tolerância; por isso, ela não pode fundamentar uma multa",
    why: "Motivo declarado: ",
  },
});

lacre.assessment = (() => {
  const { el, assessmentWords: t } = lacre;

  /** @type {Record<Outcome, "good" | "doubt" | "bad">} */
  const colours = {
    forged: "bad", uncheckable: "doubt", refused: "doubt", late: "bad", canary: "bad", contested: "bad",
    corrected: "doubt", unknown: "doubt", unchallenged: "good",
  };

  /**
   * Returns the word for a meter of an instrument.
   * @param {string} [instrument]
   */
  const device = (instrument) => t(instrument === "speed" ? "speedDevice" : "device");

  /**
   * Returns the words for an id from Go. An id of a later release is shown as it is.
   * @param {string} id
   * @param {string} [instrument]
   */
  const named = (id, instrument) => {
    try {
      return t(/** @type {any} */ (id), { device: device(instrument) });
    } catch {
      return lacre.plain(id);
    }
  };

  /**
   * Reports whether retired keys may have forged the record. No text may then call it genuine or unaltered.
   * @param {Assessment} [a]
   */
  const unsettled = (a) => Boolean(a?.caveats?.includes("signersReplaced"));

  /**
   * Reports whether retired keys validly signed the record beyond their epoch. No text may then call it forged.
   * @param {Assessment} [a]
   */
  const beyondEpoch = (a) => Boolean(a?.caveats?.includes("signedBeyondEpoch"));

  /**
   * Reports whether the outcome "unknown" applies, alone or after another one.
   * @param {Assessment} [a]
   */
  const incomplete = (a) => a?.outcome === "unknown" || Boolean(a?.also?.includes("unknown"));

  /**
   * Returns the text key of the headline of an unchallenged measurement that has no value to use.
   * @param {Assessment} a
   */
  const obstacle = (a) => a.caveats?.includes("statusFlags") ? "noValueFlags" :
    a.caveats?.includes("tooUncertain") ? "noValueUncertain" : "noValueTolerance";

  /**
   * Reports whether no statement objects to a value that must not be used all the same.
   * @param {Assessment} a
   */
  const valueless = (a) => a.outcome === "unchallenged" && a.use === "none";

  /**
   * Returns the line for one of the outcomes that apply.
   * @param {Assessment} a
   * @param {string} [instrument]
   * @param {Outcome} [outcome]
   */
  const line = (a, instrument, outcome = a.outcome) => {
    if (beyondEpoch(a) && ["forged", "uncheckable", "unknown"].includes(outcome)) {
      return t("beyondEpoch");
    }
    if (valueless(a)) {
      return named(obstacle(a), instrument);
    }
    switch (outcome) {
      case "refused":
        return t(outcome,
          { reason: el("span", null, lacre.refusalText(a.refusal || "", instrument)).textContent || "" });
      case "contested":
        return t(outcome, { reason: named(a.objections?.[0].id || "", instrument) });
      case "corrected":
        return named(a.show === "recalculated" ? outcome : "correctedNoValue", instrument);
      case "unknown":
        if (a.asOf) { // all statements are known
          return t("tableUnproven");
        }
        return t(unsettled(a) ? "unsettled" : outcome === a.outcome ? outcome : "alsoUnknown");
      default:
        return t(outcome, { day: lacre.day(a.asOf || "") });
    }
  };

  /**
   * Returns the signer's reason for the first objection, and the other outcomes that apply.
   * @param {Assessment} a
   * @param {string} [instrument]
   * @param {(text: string) => string} [abridged] shortens the reason
   */
  const reasons = (a, instrument, abridged = (text) => text) => [
    a.objections?.[0].why ? el("p", null, t("why"), "“", lacre.said(abridged(a.objections[0].why)), "”") : null,
    ...(a.also || []).map((outcome) => el("p", null, el("strong", null, line(a, instrument, outcome) + "."))),
  ];

  /** @param {Assessment} a @param {string} [instrument] */
  const caveats = (a, instrument) => a.caveats?.length ?
    el("ul", { class: "caveats" }, a.caveats.map((id) => el("li", null, named(id, instrument) + "."))) : null;

  /**
   * Like line for a period. No record was checked, so it does not say "genuine".
   * @param {Assessment} a
   * @param {string} [instrument]
   */
  const periodLine = (a, instrument) => a.outcome === "unchallenged" ?
    t("periodUnchallenged", { day: lacre.day(a.asOf || "") }) : line(a, instrument);

  /** @param {Period} period */
  const hours = (period) => t("fromUntil", { from: lacre.clock(period.from), until: lacre.clock(period.until, true) });

  /**
   * Reports whether the value is withheld because its tolerance could not be deducted.
   * @param {Assessment} [a]
   */
  const lacksTolerance = (a) => Boolean(a?.caveats?.includes("toleranceUnknown"));

  /** @param {Assessment} a */
  const colour = (a) => valueless(a) ? "doubt" : colours[a.outcome];

  return { colour, device, line, reasons, caveats, periodLine, hours, unsettled, beyondEpoch, incomplete,
    lacksTolerance };
})();
