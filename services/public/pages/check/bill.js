"use strict";
// Renders the result for a bill file: the verdict and the total, the supplier's claims, then the details.

var lacre = lacre || {};

/** @typedef {"forged" | "uncheckable" | "unconfirmed" | "contested" | "incomplete" | "complete"} BillOutcome */
/** @typedef {{first: string, last: string}} BillCounters */
/** @typedef {"mon" | "tue" | "wed" | "thu" | "fri" | "sat" | "sun" | "holiday"} TariffDay */
/** @typedef {{from: LocalTime, until: LocalTime, why: string}} BillFault */
/** @typedef {{id: string, from: LocalTime, text: string}} BillAssumption */
/**
 * @typedef {object} Bill services/public/page/internal/household, Bill
 * @property {string} meter
 * @property {LocalTime} from
 * @property {LocalTime} until
 * @property {string} zone
 * @property {{name: string, days: TariffDay[], from: string, until: string}[]} [rules]
 * @property {string[]} [holidays]
 * @property {{at: LocalTime, supplier: string, verifier: string}} [zoneDifference] with the time in UTC
 * @property {string} [site]
 * @property {BillCounters} counters
 * @property {BillCounters[]} [missingCounters]
 * @property {boolean} [startUnproven]
 * @property {LocalTime} asOf
 * @property {Energy} [total]
 * @property {{name: string, energy: Energy}[]} [tariffs]
 * @property {BillStep[]} [days]
 * @property {BillStep[]} [hours]
 * @property {BillFault[]} [faults]
 * @property {BillAssumption[]} [assumptions]
 * @property {Assessment} [assessment]
 * @property {string[]} [against]
 * @property {string[]} [notes]
 */

lacre.bill = (() => {
  const { el, billWords: t, checkWords, consumption } = lacre;
  const { fact } = lacre.result;
  const mostListed = 20;

  const colours = {
    unreadable: "doubt", forged: "bad", uncheckable: "doubt", unconfirmed: "doubt", contested: "bad",
    incomplete: "doubt", complete: "good",
  };

  /** How the engine's usual reasons for a fault begin (docs/reference/measurements.md), with their text keys. */
  const reasons = /** @type {const} */ ([
    ["not measured", "noMeasurement"], ["no measurement", "noMeasurement"], ["not on the ledger", "noMeasurement"],
    ["refused", "refused"], ["a test signal", "canary"], ["recorded too late", "late"],
    ["measured twice", "measuredTwice"], ["the registers do not continue", "registersJump"],
    ["the last interval was signed", "unfinished"], ["the meter reported error flags", "errorFlags"],
  ]);

  /** The assumptions that a bill file can have. Their ids are their text keys. */
  const knownAssumptions = /** @type {const} */ (["nothingBeforeReset", "noHiddenTest", "zoneData"]);

  /** @param {Answer} a */
  const outcome = (a) => a.billOutcome || "unreadable";

  /** @param {Answer} a */
  const headline = (a) => {
    if (a.beyondEpoch) {
      return lacre.assessmentWords("beyondEpoch");
    }
    if (a.onlyZone) {
      return t("zoneUnconfirmed");
    }
    return t(a.billOutcome === "complete" && a.bill?.assumptions ? "completeAssuming" : outcome(a));
  };

  /**
   * Formats a time in the bill's zone, with seconds if it has any.
   * @param {LocalTime} time
   */
  const moment = (time) => consumption.wallClock(time,
    { dateStyle: "medium", timeStyle: time.slice(17, 19) === "00" ? "short" : "medium" });

  /** @param {LocalTime} time */
  const withOffset = (time) => `${moment(time)} (${consumption.offset(time)})`;

  /** @param {string} text from Go */
  const english = (text) => el("span", { lang: "en" }, lacre.said(text));

  /** @param {string | undefined} text from Go */
  const technical = (text) => text && el("p", { class: "quiet" }, checkWords("technical"), english(text));

  /**
   * Returns a list. The end of a long one is folded.
   * @param {HTMLElement[]} items
   */
  const list = (items) => [
    el("ul", null, items.slice(0, mostListed)),
    items.length > mostListed && el("details", null,
      el("summary", null, t("more", { count: lacre.number(items.length - mostListed) })),
      el("ul", null, items.slice(mostListed))),
  ];

  /** @param {string} id @param {string} title @param {...(Child | Child[])} content */
  const section = (id, title, ...content) =>
    el("section", { class: "card bill", id }, el("h2", null, title), ...content);

  /**
   * Renders the total of a complete bill in large type.
   * @param {Energy} total
   */
  const large = (total) => {
    /** @param {keyof Energy} direction */
    const amount = (direction) => el("div", null, el("dt", null, t(direction)),
      el("dd", null, el("strong", null, lacre.number(total[direction]), el("small", null, " kWh"))));
    return el("dl", { class: "values" }, amount("imported"), total.exported !== "0" && amount("exported"));
  };

  /**
   * Renders a total that may be shown but not used, in normal type.
   * @param {Energy} total
   */
  const small = (total) => el("p", { class: "unusable" }, checkWords("onlyRecorded"), " ",
    t("sum", { imported: lacre.number(total.imported), exported: lacre.number(total.exported) }));

  /** @param {Answer} a */
  const explanation = (a) => {
    if (a.beyondEpoch) {
      return `${checkWords("beyondEpochWhy")} ${lacre.assessmentWords("signedBeyondEpoch")}.`;
    }
    if (a.billOutcome === "uncheckable" && !a.trust) {
      return checkWords("noTrust");
    }
    if (a.onlyZone) {
      return t("zoneUnconfirmedWhy");
    }
    if (a.billOutcome === "unconfirmed") {
      return t("unconfirmedWhy") + " " + checkWords(lacre.root ? "settle" : "settleOffline");
    }
    return t(`${outcome(a)}Why`);
  };

  /**
   * Explains why a bill has no amounts by tariff period, day or hour.
   * @param {Bill} bill
   */
  const zoneDifference = ({ zone, zoneDifference: d }) => d && el("p", { id: "zone-difference" },
    t("zoneDiffers", { zone, time: `${moment(d.at)} UTC`, supplier: d.supplier, verifier: d.verifier }));

  /** @param {BillAssumption} assumption */
  const describeAssumption = ({ id, from, text }) => {
    const known = knownAssumptions.find((key) => key === id);
    return el("li", null, known ? t(known, { time: withOffset(from) }) : english(text));
  };

  /**
   * Renders what the amounts depend on, and the records cannot decide.
   * @param {Bill} bill
   */
  const assumptions = (bill) => bill.assumptions && el("div", { id: "assumptions" },
    el("p", null, t("assumptions")), el("ul", { class: "caveats" }, bill.assumptions.map(describeAssumption)));

  /**
   * Renders the first card: the outcome, the total, and what was examined.
   * @param {Answer} a
   */
  const card = (a) => {
    const { bill } = a;
    const complete = a.billOutcome === "complete";
    const why = el("p", { class: "why" }, explanation(a));
    const end = bill?.zoneDifference ? withOffset : moment;
    return el("section",
      { class: "card bill verdict " + colours[outcome(a)], id: "verdict", "data-outcome": outcome(a) },
      el("h2", { tabindex: "-1" }, headline(a)),
      el("div", { class: "answer" },
        !complete && why,
        bill?.total && (complete ? large(bill.total) : small(bill.total)),
        bill && assumptions(bill),
        bill && el("p", { id: "examined" }, t("examined", { ...bill.counters, time: withOffset(bill.asOf) })),
        complete && !bill?.assumptions && why),
      complete && bill?.assumptions && why, // the assumptions take its place on a phone's first screen
      bill && zoneDifference(bill),
      bill && el("p", null, t("claimed", { meter: bill.meter, from: end(bill.from), until: end(bill.until) })),
      bill?.assessment && lacre.assessment.caveats(bill.assessment),
      a.existed && el("p", { class: "existed" },
        t("existed", { time: lacre.time(a.existed.by), authority: a.existed.authority }),
        a.billOutcome === "unconfirmed" && !a.onlyZone && " " + checkWords("existedOnly")),
      [a.why, ...a.ignored || [], ...bill?.notes || []].map(technical));
  };

  /**
   * Renders the objections. Only those of the most serious assessment have ids that can be translated.
   * @param {Bill} bill
   */
  const objections = (bill) => {
    const translated = bill.assessment?.objections || [];
    const others = bill.against?.filter((text) => !translated.some((objection) => objection.text === text));
    return others && section("objections", checkWords("against"),
      list([...translated.map(lacre.objection), ...others.map((text) => el("li", null, english(text)))]));
  };

  /** @param {BillFault} fault */
  const describeFault = ({ from, until, why }) => {
    const known = reasons.find(([start]) => why.startsWith(start));
    const format = consumption.offset(from) === consumption.offset(until) ? moment : withOffset;
    const when = from === until ? format(from) : t("fromUntil", { from: format(from), until: format(until) });
    return el("li", null, el("b", null, when), ": ", known ? t(known[1]) : english(why), ".");
  };

  /** @param {Bill} bill */
  const faults = (bill) => {
    const items = [
      ...bill.startUnproven ? [el("li", null, t("startUnproven"))] : [],
      ...(bill.missingCounters || []).map((range) =>
        el("li", null, t(range.first === range.last ? "missingCounter" : "missingCounters", range))),
      ...(bill.faults || []).map(describeFault),
    ];
    return items.length > 0 && section("faults", t("faults"), list(items));
  };

  /** @param {Bill} bill */
  const claims = (bill) => section("claims", t("claims"), el("p", null, t("claimsWhy")),
    el("dl", { class: "facts" },
      fact(checkWords("meter"), lacre.said(bill.meter),
        bill.site && el("div", null, t("site"), lacre.said(bill.site))),
      fact(t("from"), withOffset(bill.from)),
      fact(t("until"), withOffset(bill.until)),
      fact(t("zone"), lacre.said(bill.zone)),
      fact(t("tariffs"), bill.rules ? el("ul", { class: "plain" }, bill.rules.map((rule) => el("li", null,
        el("b", null, lacre.said(rule.name)), ": ", rule.days.map((day) => t(day)).join(", "), "; ",
        el("span", { class: "whole" }, `${rule.from}–${rule.until}`)))) : t("none")),
      bill.rules && fact(t("holidays"),
        bill.holidays?.map((date) => lacre.time(date, { day: true })).join("; ") || t("none"))));

  /** @param {Bill} bill */
  const limits = (bill) => section("limits", checkWords("provesNot"), el("ul", null, [
    t("notPrices"), t("notClaims"), t("notSender"),
    t("notLater", { last: bill.counters.last, time: withOffset(bill.asOf) }), t("notOthers"), checkWords("page"),
  ].map((text) => el("li", null, text))));

  /**
   * Renders everything below the verdict.
   * @param {Answer} a
   * @returns {Child[]}
   */
  const details = ({ bill, billOutcome }) => {
    if (!bill) {
      return [];
    }
    const warning = () => billOutcome !== "complete" && el("p", null, lacre.badge("doubt", checkWords("onlyRecorded")));
    return [
      objections(bill),
      faults(bill),
      bill.tariffs && section("tariffs", t("tariffs"), warning(), consumption.table(t("tariffsCaption"), t("tariff"),
        bill.tariffs.map(({ name, energy }) => ({ name: lacre.said(name), energy })))),
      claims(bill),
      bill.days && section("consumption", t("consumption"), warning(), consumption.draw(bill, bill.days)),
      limits(bill),
    ];
  };
  return { headline, card, details };
})();
