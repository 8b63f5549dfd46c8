"use strict";
// Renders the statements on a meter.

var lacre = lacre || {};

/**
 * @typedef {object} StatementFacts
 * @property {string} index
 * @property {string} recorded
 * @property {string} digest
 * @property {string} kind
 * @property {{notified_body?: string, surveillance_authority?: string, organisation?: string, key: string}[]} signers
 * @property {string} [effective]
 * @property {string} [until]
 * @property {string} [last_intact]
 * @property {string} [reason]
 * @property {string} [certificate]
 * @property {string} [first_counter]
 * @property {{what: "site" | "laneNumber" | "coordinates" | "seal" | "module" | "rate" | "table" | "parameter",
 *   name?: string, from?: string, to: string}[]} [changes]
 * @property {string} [corrects]
 * @property {string} [corrected_by]
 */

/** @param {StatementFacts} s @returns {string} the names of the statement's signers */
lacre.meterSigners = (s) => s.signers.map((hand) => hand.notified_body ||
  hand.surveillance_authority && lacre.metersWords("authority", { name: hand.surveillance_authority }) ||
  hand.organisation && lacre.metersWords("organisation", { name: hand.organisation }) ||
  lacre.metersWords(s.kind === "rollover" ? "ownKey" : "unknownKey", { key: hand.key.slice(0, 8) + "…" })).join(", ");

lacre.meterHistory = (() => {
  const { el, metersWords: t } = lacre;
  const kinds = /** @type {const} */ ({
    registration: "registration", parameters: "changed", rollover: "rollover", correction: "correction",
      doubt: "doubtStated",
    doubt_lifted: "doubtLifted", suspend: "suspend", resume: "resume", seal_broken: "sealBroken",
    key_compromised: "keyCompromised", decommission: "decommission", verified: "verifiedAgain", resealed: "resealed",
  });

  /** @param {StatementFacts} s @returns {string} the period that the statement applies to */
  const time = (s) => {
    if (s.last_intact) {
      return t("lastIntact", { time: lacre.time(s.last_intact) });
    }
    if (s.kind === "rollover" && s.first_counter) {
      return t("fromCounter", { counter: lacre.number(s.first_counter) });
    }
    const from = s.effective && lacre.limit(s.effective), until = s.until && lacre.limit(s.until);
    return from && until ? t("fromUntil", { from, until }) : from ? t("from", { from }) : "";
  };

  /**
   * Lists the values that a statement changed. A registration sets all values, so its parameters are collapsed.
   * @param {StatementFacts} s
   * @param {string} module the name of the meter's module
   */
  const changes = (s, module) => {
    const all = s.changes || [], folded = s.kind === "registration" ? all.filter((c) => c.what === "parameter") : [];
    /** @param {typeof all} list */
    const shown = (list) => list.length > 0 && el("ul", { class: "changes" }, list.map((c) => {
      const written = ["parameter", "rate", "coordinates"].includes(c.what) ? lacre.numbers : String;
      const label = c.what === "parameter" ? lacre.said(lacre.parameter(c.name || "", module)) : t(c.what);
      return el("li", null, label, ": ",
        ...(c.from ? [el("del", null, lacre.said(written(c.from))), " → "] : []), lacre.said(written(c.to)));
    }));
    return [shown(all.filter((c) => !folded.includes(c))),
      folded.length > 0 && el("details", null, el("summary", null, t("allParameters", { count: folded.length })),
        shown(folded))];
  };

  /** @param {StatementFacts} s @param {string} module */
  const item = (s, module) => el("li", { id: "record-" + s.index, class: s.corrected_by ? "wrong" : null },
    el("div", { class: "when" }, el("time", { datetime: s.recorded }, lacre.day(s.recorded))),
    el("div", null,
      el("h3", null, t(kinds[/** @type {keyof typeof kinds} */ (s.kind)] || "changed"), s.corrected_by && [" ",
        lacre.badge("doubt", t("correctedBy", { index: s.corrected_by }))]),
      s.corrects && el("p", null, el("a", { href: "#record-" + s.corrects }, t("corrects", { index: s.corrects }))),
      (s.certificate || time(s)) && el("p", null, s.certificate &&
        [t("certificate"), " ", lacre.said(s.certificate), " "], time(s)),
      s.kind === "resealed" && s.first_counter &&
        el("p", null, t("rollover"), " ", t("fromCounter", { counter: lacre.number(s.first_counter) })),
      s.reason && el("p", null, "“", lacre.said(s.reason), "”"),
      changes(s, module),
      el("p", { class: "quiet" }, t("signedBy", { who: lacre.meterSigners(s) }), " · ",
        el("span", { title: s.digest }, t("record", { index: s.index })))));

  /** @param {MeterFacts} m @returns {HTMLElement} */
  return (m) => {
    const [before, after] = t("historyWhy", { command: "|" }).split("|");
    return el("section", { class: "card" }, el("h2", null, t("history")),
      el("p", { class: "quiet" }, before, el("code", null, "lacre meter history " + m.meter), after),
      el("ol", { class: "history" }, m.statements.map((s) => item(s, m.instrument))));
  };
})();
