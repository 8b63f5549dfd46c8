"use strict";
// The cards that show a checked charging record and the register's answer about its key.

var lacre = lacre || {};

/**
 * @typedef {object} ChargingSession services/public/internal/station, Session
 * @property {{meter?: string, gateway?: string, chargePoint?: string}} station
 * @property {string} [energyWh]
 * @property {string} [exportEnergyWh]
 * @property {string} [refusal]
 * @property {string} [refused]
 * @property {string} [begunAt]
 * @property {string} [endedAt]
 * @property {string[]} [remarks]
 * @property {boolean} synchronised
 */
/**
 * @typedef {object} KeyFinding
 * @property {"certified" | "otherKey" | "barred" | "decommissioned" | "suspended" | "unverified" | "noTime"} status
 * @property {("doubted" | "resealed" | "corrected")[]} [caveats]
 */
/**
 * @typedef {object} KeyRegister
 * @property {"unproven" | "outdated"} [problem]
 * @property {string} [detail]
 * @property {string} asOf
 * @property {string} origin
 * @property {string} trust
 * @property {boolean} [development]
 * @property {{meter: string, model: string, site: string, sessions: KeyFinding[]}[]} stations
 */
/**
 * @typedef {"trust" | "key" | "format" | "noRecord" | "damaged" | "tooMany" | "badKey" | "noKey" | "cannotRead" |
 *   "noEngine"} ChargingProblem
 */
/**
 * @typedef {object} ChargingAnswer services/public/internal/station, Answer
 * @property {ChargingProblem} [problem]
 * @property {string} [detail]
 * @property {string} [format]
 * @property {"verified" | "refuted" | "undecidable"} verdict
 * @property {number} records
 * @property {number} genuine
 * @property {number} alone
 * @property {ChargingSession[]} sessions
 * @property {{text: string, curve: string, digest: string, typed: boolean, weak: boolean}} [key]
 * @property {KeyRegister} [register]
 */

lacre.chargingResult = (() => {
  const { el, chargingWords: t } = lacre;

  /**
   * @param {string} kind the card's classes
   * @param {string} title
   * @param {string} why
   * @param {...(Child | Child[])} rest
   */
  const card = (kind, title, why, ...rest) => el("section", { class: "card verdict " + kind },
    el("h2", { tabindex: "-1" }, title), why && el("p", { class: "why" }, why), ...rest);

  /** @param {(string | undefined)[]} texts */
  const details = (...texts) => texts.some(Boolean) && el("details", null, el("summary", null, t("details")),
    texts.map((text) => text && el("p", { class: "quiet", lang: "en" }, lacre.said(text))));

  /**
   * Converts decimal watt-hours to kilowatt-hours without rounding, with at least three decimals.
   * @param {string} wattHours
   */
  const kilo = (wattHours) => {
    const [whole, fraction = ""] = wattHours.split("."), digits = whole.padStart(4, "0");
    return lacre.number(`${digits.slice(0, -3)}.${digits.slice(-3)}${fraction.replace(/0+$/, "")}`);
  };

  /** @param {string} label @param {string | undefined} wattHours */
  const figure = (label, wattHours) => wattHours && el("div", null, el("dt", null, label),
    el("dd", null, el("strong", null, kilo(wattHours), " ", el("small", null, "kWh"))));

  /** @param {string} label @param {Child} value */
  const fact = (label, value) => value ? [el("dt", null, label), el("dd", null, value)] : [];

  /** @param {ChargingSession} s */
  const session = (s) => {
    const name = s.station.meter || s.station.gateway || s.station.chargePoint;
    return el("div", { class: "session" },
      s.refusal ? el("p", { class: "caveats" }, t("noEnergy"), " ", lacre.refusalText(s.refusal, "ocmf"), ".") :
        el("dl", { class: "values" }, figure(t("energy"), s.energyWh),
          Number(s.exportEnergyWh) > 0 && figure(t("exported"), s.exportEnergyWh)),
      el("dl", { class: "facts" }, fact(t("begin"), s.begunAt && lacre.time(s.begunAt)),
        fact(t("end"), s.endedAt && lacre.time(s.endedAt)), fact(t("station"), name && lacre.said(name))),
      s.begunAt && !s.synchronised && el("p", { class: "caveats" }, t("clock")),
      s.remarks && el("p", { class: "caveats" }, t("remarks")),
      details(s.refused, ...s.remarks || []));
  };

  /**
   * Returns the card with the verdict on the signatures.
   * @param {ChargingAnswer} a
   * @param {Child} next what the driver can do next
   */
  const record = (a, next) => {
    if (a.problem) {
      return card("doubt", t(a.problem), t(`${a.problem}Why`, { format: a.format || "" }), next,
        a.problem !== "key" && details(a.detail));
    }
    if (a.verdict !== "verified") {
      return card(a.verdict === "refuted" ? "bad" : "doubt", t(a.verdict),
        t(`${a.verdict}Why`, { count: a.records - a.genuine, all: a.records }), details(a.detail));
    }
    const why = !a.key ? "severalKeysWhy" : a.register?.stations.length ? "verifiedKnownWhy" :
      a.key.typed ? "verifiedTypedWhy" : "verifiedWhy";
    const [first, ...others] = a.sessions.map(session);
    // The card is green only if something besides the record vouches for the key.
    const vouched = a.register && !a.register.problem ? conclusion(a, a.register)[0] === "good" : a.key?.typed;
    return card(vouched ? "good" : "", t("verified"), t(why),
      first || el("p", { class: "caveats" }, t("noSession")), others.length > 0 ? [next, ...others] : next,
      a.key?.weak && el("p", { class: "caveats" }, t("weak")),
      a.alone > 0 && el("p", { class: "caveats" }, t("alone")),
      el("p", { class: "quiet" }, t("limits")));
  };

  /** @param {KeyRegister["stations"][number]} s */
  const station = (s) => {
    const statuses = [...new Set(s.sessions.map((finding) => finding.status))];
    const caveats = [...new Set(s.sessions.flatMap((finding) => finding.caveats || []))];
    return el("li", null,
      el("a", { href: lacre.root + "meters/?id=" + encodeURIComponent(s.meter) }, lacre.said(s.meter)),
      [...new Set([s.site, s.model])].filter(Boolean).flatMap((text) => [", ", lacre.said(text)]), " ",
      statuses.map((status) => lacre.badge(status === "certified" ? "good" : status === "noTime" ? "doubt" : "bad",
        t(status))),
      caveats.map((caveat) => el("p", { class: "caveats" }, t(caveat))));
  };

  /**
   * Returns the colour, the headline and the explanation of a proven answer.
   * @param {ChargingAnswer} a
   * @param {KeyRegister} r
   * @returns {[string, string, string]}
   */
  const conclusion = (a, r) => {
    const findings = a.sessions.map((_, i) => r.stations.map((s) => s.sessions[i]));
    const all = findings.length;
    const count = findings.filter((list) => list.some((f) => f.status === "certified")).length;
    if (r.stations.length === 0) {
      return ["bad", t("no"), t("noWhy")];
    }
    if (findings.flat().every((f) => f.status === "noTime")) {
      return ["doubt", t("unknownTime"), t("unknownTimeWhy")];
    }
    if (count < all) {
      return count === 0 ? ["bad", t("notThen"), t("notThenWhy")] : ["doubt", t("partly", { count, all }), ""];
    }
    const reserved = findings.flat().some((f) => f.caveats || f.status === "barred");
    return [reserved ? "doubt" : "good", t(reserved ? "yesBut" : "yes"), t("yesWhy", { count })];
  };

  /**
   * Returns the card with the register's answer.
   * @param {ChargingAnswer} a
   * @param {KeyRegister} r
   * @param {boolean} ownTrust whether the driver supplied the trust bundle
   * @param {Child} again a button that repeats the question
   */
  const register = (a, r, ownTrust, again) => {
    if (r.problem) {
      return card("register doubt", t(r.problem), t(`${r.problem}Why`, { time: r.asOf ? lacre.time(r.asOf) : "" }),
        again, details(r.detail));
    }
    const [colour, title, why] = conclusion(a, r);
    return card("register " + colour, title, why, el("ul", { class: "plain" }, r.stations.map(station)),
      r.development && el("p", { class: "caveats" }, t("development")),
      el("details", null, el("summary", null, t("proof")),
        el("p", { class: "quiet said" }, t("proven", { origin: r.origin, time: lacre.time(r.asOf) })),
        el("p", { class: "quiet" }, t(ownTrust ? "trustOwn" : "trustServed"), " ", el("code", null, r.trust))));
  };

  return { card, record, register };
})();
