"use strict";
// The page of one meter.

var lacre = lacre || {};

/**
 * @typedef {MeterRow & {at: string, as_of: string, certificate?: string, seal: string, model: string, type_approval:
 * string, responsible_body?: string,
 *   parameters: {name: string, text: string}[], newest_counter: string, missing: {first: string, last: string}[],
 *   module: {name: string, version: string, digest: string, manufacturer: string, notified_body: string, from: string,
 * until: string},
 *   periods: Period[], statements: StatementFacts[], days?: DayFacts[] | null}} MeterFacts as
 *   /api/meters/ID gives it; days come later, and are null where the network publishes none
 */
/**
 * @typedef {WithQuantiles & {day: string, provisional?: boolean, measured: number, refused: number, late: number,
 *   missing: number, silent_minutes: number}} DayFacts
 */

lacre.meterPage = (() => {
  const { el, metersWords: t } = lacre;

  /** @param {[string, Child | Child[]][]} rows @returns {HTMLElement} empty rows are omitted */
  const facts = (rows) => el("dl", { class: "facts" }, rows.filter(([, value]) => value).flatMap(([name, value]) =>
    [el("dt", null, name), el("dd", null, value)]));

  /** @param {string | undefined} standing @returns {string} why the ledger accepts no measurement */
  const notAccepted = (standing) => {
    const words = /** @type {const} */ ({
      "suspended": "whySuspended", "out of verification": "whyUnverified", "barred": "whyBarred",
      "decommissioned": "whyDecommissioned", "in service": "whyModule",
    });
    return t(words[/** @type {keyof typeof words} */ (standing)]);
  };

  /**
   * Renders the statement that caused a meter's state, with its date and signer.
   * @param {MeterFacts} m
   */
  const cause = (m) => {
    const causes = /** @type {Record<string, string[]>} */ ({
      "barred": ["seal_broken", "key_compromised"], "suspended": ["suspend"], "decommissioned": ["decommission"],
    });
    const kinds = causes[m.standing] || (m.doubted ? ["doubt"] : []);
    const found = [...m.statements].reverse().find((s) => !s.corrected_by && kinds.includes(s.kind) &&
      (!s.effective || s.effective <= m.at));
    const words = /** @type {const} */ ({
      seal_broken: "sealBroken", key_compromised: "keyCompromised", suspend: "suspend", decommission: "decommission",
      doubt: "doubtStated",
    });
    return found && el("p", null,
      el("strong", null, t(words[/** @type {keyof typeof words} */ (found.kind)])), ", ",
      t("statedOn", { day: lacre.time(found.effective || found.recorded), who: lacre.meterSigners(found) }), ", ",
      el("a", { href: "#record-" + found.index }, t("record", { index: found.index })),
      found.reason && [": “", lacre.said(found.reason), "”"]);
  };

  /**
   * The form in which the reader chooses a day.
   * @param {MeterFacts} m
   */
  const chooseDay = (m) => {
    const chosen = lacre.meters.chosenDay();
    const date = el("input", { type: "date", value: chosen, required: true, max: lacre.meters.localDay(new Date()) });
    return [el("h3", { class: "screen" }, t("otherDay")), el("form", {
      class: "field screen", submit: (event) => {
        event.preventDefault();
        lacre.meters.go({ id: m.meter, day: date.value });
      },
    }, el("label", null, t("dayOf"), date), el("button", { class: "button second" }, t("show")),
    chosen && el("button", { type: "button", class: "button second", click: () => lacre.meters.go({ id: m.meter }) },
      t("today"))), el("p", { class: "quiet" }, t("asOf", { ago: lacre.ago(m.as_of) }))];
  };

  /**
   * Renders the status of a measurement taken now.
   * @param {MeterFacts} m
   */
  const present = (m) => {
    const [{ assessment: a, standing }] = m.periods;
    const until = m.verified_until ? lacre.limit(m.verified_until) : "";
    return el("section", { class: "card verdict " + m.light },
      el("p", null, lacre.meters.state(m)),
      el("h2", null, !a ? t("countsNotNow") : a.outcome === "unchallenged" ? t("countsNow") :
        lacre.assessment.periodLine(a, lacre.builtIn(m.instrument))),
      el("p", null, a ? t(m.ends_soon ? "whyEndsSoon" : "whyInService", { until }) : notAccepted(standing)), cause(m),
      m.stands_out && el("p", null, el("a", {
        href: lacre.root + "statistics/?" + new URLSearchParams({ day: m.stands_out, site: m.meter }),
      }, t("whyStandsOut", { day: lacre.meters.day(m.stands_out) }))),
      el("p", null, t("earlierMayDiffer")), chooseDay(m));
  };

  /**
   * Renders the status of the chosen day's measurements. The card is green only if the whole day is.
   * @param {MeterFacts} m
   */
  const past = (m) => {
    const { assessment } = lacre, day = lacre.day(m.periods[0].from);
    const found = m.periods.flatMap((period) => period.assessment || []);
    const lines = new Set(found.map((a) => assessment.periodLine(a, lacre.builtIn(m.instrument))));
    const partly = found.length < m.periods.length && found[0]?.outcome === "unchallenged";
    const only = lines.size === 1 && !partly ? found[0] : undefined;
    /** @param {Period} period */
    const item = ({ assessment: a, ...period }) => el("li",
      { "data-from": period.from, "data-until": period.until, "data-outcome": a?.outcome },
      el("div", { class: "quiet" }, assessment.hours(period)),
      ...(a ? [lacre.badge(assessment.colour(a), assessment.periodLine(a, lacre.builtIn(m.instrument))),
        ...(only ? [] : assessment.reasons(a, lacre.builtIn(m.instrument)))] : [t("noneAccepted"), " ",
        notAccepted(period.standing)]));
    return el("section", { class: "card verdict " + (only ? assessment.colour(only) : lines.size ? "doubt" : "bad") },
      el("p", { class: "quiet" }, t("measuredOn", { day })),
      el("h2", null, only ? [...lines][0] : t(lines.size ? "dependsOnTime" : "countsNotThen")),
      only && [...assessment.reasons(only, lacre.builtIn(m.instrument)),
        assessment.caveats(only, lacre.builtIn(m.instrument))],
      el("ul", { class: "plain periods" }, m.periods.map(item)),
      lines.size > 0 && el("p", null, el("a", { href: lacre.root + "check/" }, t("checkYours"))), chooseDay(m));
  };

  /** @param {MeterFacts} m */
  const standing = (m) => {
    const { site } = m;
    return el("section", { class: "card" }, el("h2", null, t("where")),
      m.corrected && el("p", null, lacre.badge("doubt", t("asCorrected"))), facts([
      [t("place"), lacre.meters.place(site, m.hidden)],
      [t("coordinates"), site && site.latitude !== undefined && site.longitude !== undefined &&
        lacre.number(site.latitude, 5) + "°, " + lacre.number(site.longitude, 5) + "°"],
      [t(lacre.meters.chosenDay() ? "responsibleToday" : "responsibleBody"),
        m.responsible_body && lacre.said(m.responsible_body)],
      [t("seal"), m.seal && lacre.said(m.seal)],
      [t("certificate"), m.certificate && lacre.said(m.certificate)],
      [t("validUntil"), m.verified_until && lacre.limit(m.verified_until)],
      [t("model"), m.model && lacre.said(m.model)],
      [t("typeApproval"), m.type_approval && lacre.said(m.type_approval)],
    ]));
  };

  /** @param {MeterFacts} m */
  const software = (m) => {
    const { module } = m, words = /** @type {const} */ ({
      "in force": "moduleInForce", "withdrawn": "moduleWithdrawn", "not yet valid": "moduleNotYetValid",
      "expired": "moduleExpired", "superseded": "moduleSuperseded", "suspended": "moduleSuspended",
    });
    return el("section", { class: "card" }, el("h2", null, t("software")),
      el("p", null, lacre.said(module.name), " ", lacre.said(module.version), " ",
        lacre.badge(m.module_standing === "in force" ? "good" : "bad",
          t(words[/** @type {keyof typeof words} */ (m.module_standing)]))),
      facts([
        [t("approvedBy"), lacre.said(module.notified_body)],
        [t("approvedFor"), lacre.limit(module.from) + " " + t("until") + " " +
          lacre.limit(module.until)],
        [t("maker"), lacre.said(module.manufacturer)],
        [t("digest"), el("code", null, module.digest)],
        [t("parameters"), m.parameters.length > 0 && el("ul", { class: "plain" }, m.parameters.map((p) =>
          el("li", null, lacre.said(lacre.parameter(p.name, m.instrument)), ": ",
            lacre.said(lacre.numbers(p.text)))))],
      ]));
  };

  /** @param {MeterFacts} m */
  const completeness = (m) => {
    const count = m.missing.reduce((sum, gap) => sum + Number(gap.last) - Number(gap.first) + 1, 0);
    return el("section", { class: "card" }, el("h2", null, t("complete")),
      el("p", { class: "quiet" }, t("completeWhy")),
      m.captured ? el("p", null, count === 0 ? lacre.badge("good", t("noGap")) :
        lacre.badge("doubt", t("gaps", { count: lacre.number(count) }))) : el("p", null, t("nothingYet")),
      count > 0 && el("ul", null, m.missing.slice(0,
        20).map((gap) => el("li", null, gap.first === gap.last ? lacre.number(gap.first) :
        t("gap", { first: lacre.number(gap.first), last: lacre.number(gap.last) })))),
      m.captured && facts([
        [t("lastMeasured"), lacre.time(m.captured) + " · " + lacre.ago(m.captured)],
        [t("number"), lacre.number(m.newest_counter)],
        [t("seen"), m.alive && lacre.ago(m.alive)],
      ]));
  };

  /** @param {DayFacts | undefined} day @returns {string} the day as a chart label */
  const short = (day) => day ? lacre.meters.day(day.day, { day: "numeric", month: "short" }) : "";
  /** @param {DayFacts} day */
  const refusals = (day) => 100 * day.refused / Math.max(1, day.measured + day.refused);

  /**
   * Charts the daily quantiles of the measured values, which reveal a drifting meter. It leaves out the days that have
   * another unit than the newest one.
   * @param {DayFacts[]} days
   */
  const values = (days) => {
    const all = days.map((day, i) => ({ i, ...day })).filter(lacre.quantiles.has);
    const unit = all[all.length - 1]?.unit;
    const known = all.filter((day) => day.unit === unit);
    /** @param {"p05" | "p50" | "p95"} of @param {string} name */
    const line = (of, name) => ({ name, points: known.map((day) => /** @type {[number, number]} */ ([day.i,
      lacre.quantiles.estimate(day, of)])) });
    return known.length > 1 && [lacre.chart.lines({
      title: t("valuesDaily"), description: t("valuesText", { days: known.length }), height: 220,
      series: [line("p50", t("median")), line("p05", t("low")), line("p95", t("high"))],
      x: { format: (i) => short(days[i]) }, y: { title: unit },
    }), el("p", { class: "quiet" }, lacre.sharedWords("plotted"))];
  };

  /** @param {MeterFacts} m */
  const daily = (m) => {
    const { days } = m;
    if (!days || days.length === 0) {
      return el("section", { class: "card" }, el("h2", null, t("days")),
        el("p", { class: "quiet" }, t(days ? "daysNone" : days === null ? "noDays" : "loading")));
    }
    const sum = (/** @type {"measured" | "refused"} */ of) => lacre.number(days.reduce((total, day) => total + day[of],
      0));
    return el("section", { class: "card" }, el("h2", null, t("days")),
      lacre.chart.bars({
        title: t("daysMeasured"), description: t("daysText",
          { days: days.length, measured: sum("measured"), refused: sum("refused") }),
        height: 220, bars: days.map((day) => ({
          label: short(day), value: day.measured, state: day.missing > 0 ? "doubt" : undefined,
          hint: lacre.meters.day(day.day) + ": " + t("measured") + " " + lacre.number(day.measured) + ", " +
            t("refused") + " " +
            lacre.number(day.refused) + ", " + t("missing") + " " + lacre.number(day.missing),
        })),
      }), sum("refused") !== "0" && lacre.chart.bars({
        title: t("daysRefused"), description: "", height: 180, y: { title: "%" }, bars: days.map((day) => ({
          label: short(day), value: refusals(day),
          hint: lacre.meters.day(day.day) + ": " + lacre.number(refusals(day), 1) + " %",
        })),
      }), values(days),
      el("p", null, t("daysText", { days: days.length, measured: sum("measured"), refused: sum("refused") }), " ",
        days.some((day) => day.missing > 0) && t("daysMissing")),
      el("details", null, el("summary", null, t("daysTable")), lacre.table({
        caption: t("daysText", { days: days.length, measured: sum("measured"), refused: sum("refused") }),
          rows: [...days].reverse(), columns: [
          { title: t("day"), sort: (row) => row.day, cell: (row) => [el("a", {
            href: lacre.root + "statistics/?" + new URLSearchParams({ day: row.day, site: m.meter }),
          }, lacre.meters.day(row.day)), row.provisional && " (" + t("sofar") + ")"] },
          { title: t("measured"), number: true, cell: (row) => lacre.number(row.measured),
            sort: (row) => row.measured },
          { title: t("refused"), number: true, cell: (row) => lacre.number(row.refused), sort: (row) => row.refused },
          { title: t("late"), number: true, cell: (row) => lacre.number(row.late), sort: (row) => row.late },
          { title: t("missing"), number: true, cell: (row) => lacre.number(row.missing), sort: (row) => row.missing },
          { title: t("median"), number: true, cell: (row) => lacre.quantiles.text(row, "p50"),
            sort: (row) => lacre.quantiles.estimate(row, "p50") || 0 },
          { title: t("quiet"), number: true, cell: (row) => t("minutes",
            { minutes: lacre.number(row.silent_minutes) }), sort: (row) => row.silent_minutes },
        ],
      }), lacre.quantiles.note(days)),
      el("p", null, el("a", { href: lacre.root + "trends/?" + new URLSearchParams({ meter: m.meter }) },
        t("trendsLink"))), el("p", { class: "quiet" }, t("daysWhy")));
  };

  /**
   * @param {MeterFacts} m
   * @returns {Child[]}
   */
  return (m) => [
    el("h1", null, m.meter),
    m.site && m.site.name && el("p", { class: "lead" }, lacre.meters.place(m.site)),
    lacre.meters.chosenDay() ? past(m) : present(m),
    el("div", { class: "cards" }, el("div", null, standing(m), completeness(m)), software(m)),
    daily(m), lacre.meterHistory(m),
  ];
})();
