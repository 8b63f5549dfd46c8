"use strict";
// A meter or a site over several weeks: values by day and counts by hour, from one request to /api/trends.

(() => {
  const { el, trendsWords: t } = lacre;
  /** @typedef {WithQuantiles & {day: string, provisional?: boolean, measured: number, refused: number,
   *   measured_by_hour: number[]}} Day */
  /** @typedef {{meter: string, lane?: number, hidden?: boolean, days: Day[]}} Meter */
  /** @typedef {{site?: string, from: string, until: string, available?: {first: string, last: string},
   *   meters: Meter[], omitted: number}} Trends */

  const maxLines = 6; // the number of line styles
  const hours = [...Array(24).keys()];
  /** @type {Trends | undefined} */
  let trends;
  /** @type {lacre.Refusal | undefined} */
  let failure;
  let request = 0;

  /** Returns the URL's parameters that the API understands. */
  const query = () => new URLSearchParams([...new URLSearchParams(location.search)]
    .filter(([name, value]) => value && ["meter", "site", "weeks", "until"].includes(name)));
  const selected = () => query().has("meter") || query().has("site");

  const load = async () => {
    const own = ++request;
    if (!selected()) {
      return;
    }
    const answer = await lacre.get("/api/trends?" + query()).catch((error) => error);
    if (own === request) {
      [trends, failure] = answer instanceof lacre.Refusal ? [undefined, answer] : [answer, undefined];
      const focused = document.activeElement?.id;
      lacre.redraw();
      document.getElementById(focused || "")?.focus();
    }
  };

  /** @param {Trends} of @param {number} index @returns {string} the day with that index in the period */
  const dayAt = (of, index) => new Date(Date.parse(of.from) + index * 86400000).toISOString().slice(0, 10);
  /** @param {Trends} of @param {string} day */
  const indexOf = (of, day) => Math.round((Date.parse(day) - Date.parse(of.from)) / 86400000);
  /** @param {string} day */
  const dayText = (day) => lacre.formatTime(day, { dateStyle: "medium", timeZone: "UTC" });
  /** @param {Meter} m */
  const nameOf = (m) => m.lane ? t("laneOf", { lane: m.lane, meter: m.meter }) : m.meter;
  /** @param {number[]} list */
  const sum = (list) => list.reduce((a, b) => a + b, 0);

  /**
   * Returns a meter's figures for every day of the period; undefined for a day without a file.
   * @param {Trends} of
   * @param {Meter} m
   */
  const byDay = (of, m) => Array.from({ length: indexOf(of, of.until) + 1 },
    (_, i) => m.days.find((d) => indexOf(of, d.day) === i));

  /** @param {Trends} of @returns {Axis} an axis that counts the days of the period */
  const dayAxis = (of) => ({ from: 0, format: (i) => Number.isInteger(i) ?
    lacre.formatTime(dayAt(of, i), { day: "numeric", month: "short", timeZone: "UTC" }) : "" });

  /**
   * Draws as many charts as the series need.
   * @param {Chart & {x: Axis, y: Axis}} chart
   * @param {Series[]} series
   */
  const charts = (chart, series) => Array.from({ length: Math.ceil(series.length / maxLines) },
    (_, i) => lacre.chart.lines({ ...chart, series: series.slice(i * maxLines, (i + 1) * maxLines) }));

  /** @param {string} name of the CSV file @param {Trends} of */
  const download = (name, of) => of.omitted === 0 && el("p", { class: "screen" }, el("a", {
    class: "button second", download: true, href: lacre.root + "api/trends/" + name + ".csv?" + query(),
  }, t(name === "days" ? "downloadDays" : "downloadHours")));

  /** @param {Trends} of */
  const values = (of) => {
    const { quantiles } = lacre;
    const units = new Set(of.meters.flatMap((m) => m.days.filter(quantiles.has).map((d) => d.unit || "")));
    const drawn = [...units].flatMap((unit) => {
      /** @param {Meter} m @param {"p05" | "p50" | "p95"} quantile @param {string} name @returns {Series} */
      const line = (m, quantile, name) => ({ name, points: byDay(of, m).map((d, i) =>
        [i, d && (d.unit || "") === unit ? quantiles.estimate(d, quantile) : NaN]) });
      const meters = of.meters.filter((m) => m.days.some((d) => quantiles.has(d) && (d.unit || "") === unit));
      const [first] = meters, one = of.meters.length === 1;
      const series = one ? [line(first, "p50", t("median")), line(first, "p05", t("p05")),
        line(first, "p95", t("p95"))] : meters.map((m) => line(m, "p50", nameOf(m)));
      return charts({ title: t(one ? "valuesChart" : "mediansChart"), description: t("seeTable"), x: dayAxis(of),
        y: { title: lacre.plain(unit) } }, series);
    });
    const rows = of.meters.flatMap((m) => m.days.map((d) => ({ m, ...d })))
      .sort((a, b) => lacre.compare(b.day, a.day));
    /** @param {"p05" | "p50" | "p95"} quantile @param {string} title @returns {Column<typeof rows[0]>} */
    const column = (quantile, title) => ({ title, number: true, sort: (row) => quantiles.estimate(row, quantile) || 0,
      cell: (row) => quantiles.text(row, quantile) });
    return el("section", { class: "card", id: "values" }, el("h2", null, t("values")), drawn,
      drawn.length > 0 && el("p", { class: "quiet" }, lacre.sharedWords("plotted")),
      el("p", { class: "quiet" }, t(of.meters.every((m) => m.hidden) ? "hidden" : "gaps"), " ",
        of.meters.filter((m) => m.lane).length > 1 && units.has("km/h") && t("lanesDiffer")),
      el("details", null, el("summary", null, t("asTable")), lacre.table({ caption: t("values"), rows, columns: [
        { title: t("day"), sort: (row) => row.day, cell: (row) => [el("a", {
          href: lacre.root + "statistics/?" + new URLSearchParams({ day: row.day, site: row.m.meter }),
        }, dayText(row.day)), row.provisional && " (" + t("provisional") + ")"] },
        { title: t("meter"), sort: (row) => nameOf(row.m), cell: (row) => nameOf(row.m) },
        { title: t("measured"), number: true, sort: (row) => row.measured, cell: (row) => lacre.number(row.measured) },
        { title: t("refused"), number: true, sort: (row) => row.refused, cell: (row) => lacre.number(row.refused) },
        column("p05", t("p05")), column("p50", t("median")), column("p95", t("p95")),
      ] }), quantiles.note(rows)), download("days", of));
  };

  /** @param {Trends} of */
  const counts = (of) => {
    const meters = of.meters.filter((m) => m.days.length > 0), days = meters.map((m) => byDay(of, m));
    /** @type {[number, number][]} */
    const timeline = days[0].flatMap((_, i) => hours.map((hour) => /** @type {[number, number]} */ ([i + hour / 24,
      days.some((list) => list[i]) ? sum(days.map((list) => list[i]?.measured_by_hour[hour] || 0)) : NaN])));
    /** @param {Meter} m @param {number} hour */
    const total = (m, hour) => sum(m.days.map((d) => d.measured_by_hour[hour]));
    /** @param {number} hour */
    const hourText = (hour) => String(hour).padStart(2, "0") + ":00";
    const y = { from: 0, title: t("measured") };
    return el("section", { class: "card", id: "counts" }, el("h2", null, t("counts")),
      charts({ title: t("timelineChart"), description: t("seeCSV"), x: dayAxis(of), y, height: 220 },
        [{ name: t("measured"), points: timeline }]),
      charts({ title: t("hoursChart"), description: t("seeTable"), x: { title: t("hour"), format: hourText }, y },
        meters.map((m) => ({ name: nameOf(m), points: hours.map((hour) => [hour, total(m, hour)]) }))),
      el("details", null, el("summary", null, t("asTable")), lacre.table({
        caption: t("hoursChart"), rows: hours, columns: [{ title: t("hour"), cell: hourText },
          ...meters.map((m) => ({ title: nameOf(m), number: true,
            cell: (/** @type {number} */ hour) => lacre.number(total(m, hour)) }))],
      })), download("hours", of));
  };

  /** @param {Trends} of */
  const periodForm = (of) => {
    const length = (indexOf(of, of.until) + 1) / 7;
    const weeks = el("select", { id: "weeks" }, [...new Set([1, 2, 4, 8, 12, length])].sort((a, b) => a - b)
      .map((n) => el("option", { value: n, selected: n === length }, t("weeks", { count: n }))));
    const until = el("input", { id: "until", type: "date", value: of.until, required: true });
    return el("form", { class: "card choice screen", submit: (event) => {
      event.preventDefault();
      const next = query();
      next.set("weeks", weeks.value);
      next.set("until", until.value);
      history.pushState(null, "", "?" + next);
      load();
    } }, el("label", null, t("period"), weeks), el("label", null, t("lastDay"), until),
    el("button", { id: "show", class: "button" }, t("show")));
  };

  /** @param {Trends} of @returns {Child[]} */
  const draw = (of) => {
    const meter = query().get("meter"), { available } = of;
    const head = [
      el("p", { class: "lead" }, meter && meter + (of.site ? " · " : ""), of.site && lacre.said(of.site)),
      el("p", null, of.meters.flatMap((m) => [el("a", {
        href: lacre.root + "meters/?" + new URLSearchParams({ id: m.meter }) }, nameOf(m)), " · "]).slice(0, -1),
      meter && of.site && [" · ", el("a", { href: "?" + new URLSearchParams({ site: of.site }) }, t("wholeSite"))]),
      of.omitted > 0 && el("p", { class: "card" }, t("omitted", { count: lacre.number(of.omitted) })),
    ];
    if (!available) {
      return [...head, el("p", { class: "card" }, t("noFiles"))];
    }
    const days = of.meters.flatMap((m) => m.days);
    return [...head, periodForm(of),
      el("p", { id: "summary" }, t("summary", { from: dayText(of.from), until: dayText(of.until),
        measured: lacre.number(sum(days.map((d) => d.measured))),
        refused: lacre.number(sum(days.map((d) => d.refused))) }), " ",
      days.some((d) => d.provisional) && t("mayChange")),
      ...(days.length > 0 ? [values(of), counts(of)] : [el("p", { class: "card" },
        t("noDays", { first: dayText(available.first), last: dayText(available.last) }))])];
  };

  lacre.page({
    name: "statistics", title: () => t("title"), draw: () => [el("h1", null, t("title")),
      ...(trends ? draw(trends) : selected() && !failure ? [el("p", { class: "quiet" }, t("loading"))] : [
        failure && el("p", { class: "card", role: "alert" }, failure.message),
        el("p", null, el("a", { href: lacre.root + "sites/" }, t("choose")))])],
  });
  addEventListener("popstate", load);
  load();
})();
