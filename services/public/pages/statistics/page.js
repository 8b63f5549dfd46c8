"use strict";
// The statistics of one day. The page reads only that day's files (docs/reference/daily.md), so its cost does not grow
// with the number of days.

(() => {
  const { el, statisticsWords: t } = lacre;
  /** @typedef {{first: string, last: string}} Span */
  /** @typedef {{code: number, name: string, count: number}} Refused */
  /** @typedef {{from: string, to: string, count: number}} Bin */
  /** @typedef {{name: string, unit: string, count: number, width?: string, edges: string[],
   *   counts: number[]}} Values */
  /** @typedef {{meters: number, measuring: number, measured: number, refused: number, late: number,
   *   missing: number}} Totals */
  /** @typedef {WithQuantiles & {meter: string, site?: string, instrument: string, measured: number, refused: number,
   *   missing: number, silent_minutes: number, hidden?: boolean}} Row */
  /** @typedef {WithQuantiles & {name: string, totals: Totals, refusals: Refused[], values?: Values}} Instrument */
  /** @typedef {Row & {refusals: Refused[], values?: Values}} Meter */
  /** @typedef {{day: string, provisional?: boolean, checkpoint: {size: number, block_time: string}, totals: Totals,
   *   computed: {organisation: string, measurements: number}[], instruments: Instrument[], meters: Row[],
   *   objections?: DayObjection[]}} Summary */
  /** @typedef {{kind: string, meter?: string, site?: string, instrument?: string,
   *   figures: Record<string, string>}} Outlier */
  /** @typedef {{compared: Span[], outliers: Outlier[]}} Outliers */
  /** @typedef {{meters: {meter: string, periods: Period[]}[], unexamined: string[]}} Challenged */
  /** @typedef {{spans: Span[], provisional?: string[]}} Index */
  /** @typedef {{days: ({day: string} & Totals)[]}} Month */

  const asked = new URLSearchParams(location.search);
  const shownAtFirst = 10, rowsAtFirst = 25;
  let day = asked.get("day") || "", instrument = asked.get("instrument") || "", site = asked.get("site") || "";
  let allOutliers = false, allRows = false;
  /** @type {Index | undefined} */
  let index;
  /** @type {Summary | undefined} */
  let summary;
  /** @type {Outliers | undefined} */
  let outliers;
  let inspected = false; // false for a day that an earlier release wrote
  /** @type {Challenged | null | undefined} null if the server could not tell */
  let challenged;
  /** @type {Meter | undefined} */
  let meter;
  /** @type {Month["days"]} */
  let month = [];
  /** @type {Error | undefined} */
  let failure;
  let question = 0;

  /** @param {number} part @param {number} whole */
  const percent = (part, whole) => lacre.number(String(whole ? 100 * part / whole : 0), 1);
  /** @param {string} of */
  const dateText = (of) => lacre.time(of + "T00:00:00Z", { day: true });
  /** @param {string} of @param {number} by */
  const shifted = (of, by) => new Date(Date.parse(of + "T00:00:00Z") + by * 86400000).toISOString().slice(0, 10);

  /** Returns the first and the last available day. @returns {Span} */
  const reach = () => {
    const closed = (index?.spans || []).flatMap((span) => [span.first, span.last]);
    const days = [...closed, ...(index?.provisional || [])].sort();
    return { first: days[0] || "", last: days[days.length - 1] || "" };
  };
  /** @param {string} path */
  const file = (path) => "/daily/" + (index?.provisional?.includes(day) ? "provisional/" : "days/") + day + "/" + path;

  const inspectionsFile = () => index?.provisional?.includes(day) ? file("inspections.json") :
    "/daily/inspections/" + day + ".json";

  /** @param {string} of */
  const has = (of) => index?.provisional?.includes(of) ||
    index?.spans.some(({ first, last }) => first <= of && of <= last);
  /** @param {string} of such as 2026-12 */
  const hasMonth = (of) => index?.spans.some(({ first, last }) => first.slice(0, 7) <= of && of <= last.slice(0, 7));

  /**
   * Merges the flags of the inspections file into the outliers, ahead of the less serious kinds.
   * @param {Outlier[]} list
   * @param {Outlier[]} flags
   */
  const withFlags = (list, flags) => {
    const serious = (/** @type {Outlier} */ o) => o.kind === "disagreement" || o.kind === "missing";
    return [...list.filter(serious), ...flags, ...list.filter((o) => !serious(o))];
  };

  const load = async () => {
    const own = ++question;
    try {
      const [newIndex] = await Promise.all([lacre.get("/daily/index.json"), lacre.loadInstruments()]);
      index = /** @type {Index} */ (newIndex);
      const closed = index.spans[index.spans.length - 1];
      day = /^\d{4}-\d\d-\d\d$/.test(day) ? day : closed?.last || reach().last;
      [summary, outliers, meter, failure, month] = [undefined, undefined, undefined, undefined, []];
      if (has(day)) {
        const months = [...new Set([shifted(day, -27).slice(0, 7), day.slice(0, 7)])].filter(hasMonth);
        const [newSummary, newOutliers, inspections, ...totals] = await Promise.all([lacre.get(file("summary.json")),
          lacre.get(file("outliers.json")),
          lacre.get(inspectionsFile()).catch((error) => error.reason === "NOT_FOUND" ? null : Promise.reject(error)),
          ...months.map((of) => lacre.get("/daily/months/" + of + ".json"))]);
        if (own !== question) {
          return; // another day was chosen meanwhile
        }
        [summary, inspected] = [newSummary, Boolean(inspections)];
        outliers = { ...newOutliers, outliers: withFlags(newOutliers.outliers, inspections?.flags || []) };
        month = totals.flatMap((of) => /** @type {Month} */ (of).days)
          .filter((of) => of.day > shifted(day, -28) && of.day <= day);
        challenged = undefined;
        lacre.get("/api/days/" + day + "/challenged").catch(() => null).then((found) => {
          if (own === question) {
            challenged = found;
            lacre.redraw();
          }
        });
        await only();
      }
    } catch (error) {
      if (own === question) {
        failure = /** @type {Error} */ (error);
      }
    }
    lacre.redraw();
  };

  /** Loads a meter's own values if the search matches exactly one meter. */
  const only = async () => {
    const own = question, of = site, near = of ? summary?.meters.filter(chosen) || [] : [];
    const one = near.find((row) => row.meter === of) || (near.length === 1 ? near[0] : undefined);
    const found = one && await lacre.get(file("meters/" + one.meter + ".json")).catch(() => undefined);
    if (own === question && of === site) {
      meter = found || undefined;
    }
  };

  /** Stores the selection in the URL, so that it can be shared. */
  const remember = () => {
    const query = new URLSearchParams(Object.entries({ day, instrument, site }).filter(([, value]) => value));
    history.replaceState(null, "", "?" + query);
  };
  /** @param {string} to */
  const turn = (to) => {
    [day, allOutliers, allRows] = [to, false, false];
    remember();
    load();
  };

  /** @param {Row | Outlier | DayObjection} of */
  const chosen = (of) => (!instrument || of.instrument === instrument) &&
    (!site || ((of.site || "") + " " + (of.meter || "")).toLowerCase().includes(site.toLowerCase()));

  const choice = () => {
    const { first, last } = reach(), kinds = summary?.instruments || [];
    const step = (/** @type {number} */ by, /** @type {string} */ word, /** @type {string} */ sign) => el("button", {
      type: "button", class: "button second", "aria-label": word, disabled: by < 0 ? day <= first : day >= last,
      click: () => turn(shifted(day, by)),
    }, sign);
    return el("form", { class: "card choice screen", submit: (event) => event.preventDefault() },
      el("div", { class: "days" }, step(-1, t("before"), "‹"),
        el("label", null, t("day"), el("input", {
          type: "date", value: day, min: first, max: last,
          change: (event) => event.target.value && turn(event.target.value),
        })), step(1, t("after"), "›")),
      kinds.length > 1 && el("label", null, t("instrument"), el("select", {
        change: async (event) => { instrument = event.target.value; remember(); await only(); lacre.redraw(); },
      }, el("option", { value: "" }, t("every")),
      kinds.map(({ name }) => el("option", { value: name, selected: name === instrument }, lacre.instrument(name))))),
      el("label", null, t("site"), el("input", {
        type: "search", value: site, placeholder: t("siteHint"),
        change: async (event) => { site = event.target.value.trim(); remember(); await only(); lacre.redraw(); },
      })));
  };

  /**
   * Returns the day's objections to the chosen meters. An objection to a module concerns all meters that use it.
   * @param {Summary} of
   */
  const objections = (of) => {
    const kinds = of.meters.filter(chosen).map((row) => row.instrument);
    return of.objections?.filter((o) => o.meter ? chosen(o) : kinds.includes(o.instrument || ""));
  };

  /**
   * Returns the section on the chosen meters' contested and corrected measurements, by today's ledger. It is null only
   * if there are known to be none.
   * @param {Summary} of
   */
  const challenges = (of) => {
    if (!challenged) {
      return el("p", { class: "quiet" }, t(challenged === null ? "challengedUnknown" : "challengedLoading"));
    }
    const { assessment } = lacre, rows = new Map(of.meters.filter(chosen).map((row) => [row.meter, row]));
    const list = challenged.meters.filter((one) => rows.has(one.meter));
    const more = challenged.unexamined.filter((id) => rows.has(id));
    /** @param {Challenged["meters"][0]} one */
    const cards = ({ meter: id, periods }) => periods.map(({ assessment: a, ...period }) => a &&
      el("article", { class: "card verdict outlier " + assessment.colour(a), "data-outcome": a.outcome },
        el("h3", null, assessment.periodLine(a, lacre.builtIn(rows.get(id)?.instrument))),
        el("p", null, lacre.meterLink(id), " · ",
          t("fromUntil", { from: lacre.limit(period.from), until: lacre.limit(period.until) })),
        assessment.reasons(a, lacre.builtIn(rows.get(id)?.instrument))));
    return list.length + more.length === 0 ? null : el("section", { id: "challenged" }, el("h2", null, t("challenged")),
      el("div", { class: "cards two" }, list.flatMap(cards)),
      more.length > 0 && el("p", null, t("challengedMore", { count: lacre.number(more.length) }), " ",
        more.slice(0, rowsAtFirst).flatMap((id) => [lacre.meterLink(id), " "])));
  };

  /** @param {Summary} of */
  const figures = (of) => {
    const rows = of.meters.filter(chosen);
    const sum = (/** @type {(row: Row) => number} */ f) => rows.reduce((all, row) => all + f(row), 0);
    const measured = sum((row) => row.measured), refused = sum((row) => row.refused);
    const missing = sum((row) => row.missing), recordings = measured + refused;
    const active = rows.filter((row) => row.measured + row.refused > 0).length;
    const card = (/** @type {string} */ figure, /** @type {string} */ name, /** @type {string} */ more) =>
      el("div", { class: "card" },
        el("div", { class: "figure" }, figure), el("div", null, name), el("div", { class: "quiet" }, more));
    return el("section", { class: "cards four", "aria-label": t("title") },
      card(lacre.number(measured), t("measured", { count: measured }), ""),
      card(lacre.number(refused), t("refused", { count: refused }),
        t("refusedOf", { percent: percent(refused, recordings), all: lacre.number(recordings) })),
      card(lacre.number(active), t("meters", { count: active }), t("metersOf", { all: lacre.number(rows.length) })),
      card(lacre.number(missing), t("missing"), t("missingWhy")));
  };

  /**
   * Describes the changes in the figures of a parameter flag.
   * @param {Record<string, string>} figures
   * @param {string | undefined} module the name of the meter's module
   */
  const changes = (figures, module) => Object.keys(figures).filter((key) => key.startsWith("to_")).map((key) => {
    const name = key.slice("to_".length);
    const label = new Map([["site", t("settingSite")], ["lane", t("settingLane")], ["sample_rate", t("settingRate")],
      ["national_table", t("settingTable")]]).get(name) || lacre.parameter(name, module);
    const text = (/** @type {string} */ value) =>
      name === "site" || name === "national_table" ? value || "–" : lacre.numbers(value || "–");
    return label + " " + text(figures["from_" + name]) + " → " + text(figures[key]);
  }).join("; ");

  /** @param {Outlier} o @returns {{title: string, text: string, innocent: string}} */
  const told = ({ kind, figures: raw, instrument: module }) => {
    const onRoad = lacre.builtIn(module) === "speed";
    const f = Object.fromEntries(Object.entries(raw).map(([name, value]) => [name, lacre.number(value)]));
    /** @param {"laneLevel" | "laneOrder" | "laneChange"} key */
    const lane = (key) => ({ title: t(key), innocent: t(`${key}Innocent`),
      text: t(`${key}Text`, { ...f, side: t(raw.side === "lower" ? "lower" : "higher") }) +
        (raw.other_lanes === "1" ? " " + t("twoLanes") : "") + " " + t("figuresEstimated") });
    switch (kind) {
      case "lane_level":
        return lane("laneLevel");
      case "lane_order":
        return lane("laneOrder");
      case "lane_change":
        return lane("laneChange");
      case "parameters":
        return { title: t("parameters"), innocent: t("parametersInnocent"),
          text: t("parametersText", { record: raw.record, time: lacre.time(raw.effective),
            changes: changes(raw, module) }) };
      case "correction":
        return { title: t("correction"), text: t("correctionText", raw), innocent: t("correctionInnocent") };
      case "disagreement": {
        const odd = Object.keys(raw).filter((name) => name.startsWith("odd_")).map((name) =>
          " " + t("disagreementOdd", { organisation: name.slice("odd_".length), count: f[name] }));
        return { title: t("disagreement"), text: t("disagreementText", f) + odd.join(""),
          innocent: t("disagreementInnocent") };
      }
      case "missing":
        return { title: t("missingKind"), text: t("missingText", f), innocent: t("missingInnocent") };
      case "silent": {
        const minutes = Number(raw.minutes);
        return { title: t("silent"), innocent: t("silentInnocent"),
          text: t("silentText", { hours: Math.floor(minutes / 60), minutes: String(minutes % 60).padStart(2, "0") }) };
      }
      case "pile":
        return { title: t("pile"), innocent: t(onRoad ? "pileOnRoad" : "pileInnocent"),
          text: t(raw.side === "below" ? "pileBelow" : "pileAbove", f) };
      case "distribution":
        return { title: t("distribution"), text: t("distributionText", f) + " " + t("figuresEstimated"),
          innocent: t(onRoad ? "distributionOnRoad" : "distributionInnocent") };
      default:
        return { title: t("refusals"), innocent: t(onRoad ? "refusalsOnRoad" : "refusalsInnocent"),
          text: t(raw.days ? "refusalsText" : "refusalsNeighbours", f) };
    }
  };

  /** @param {string} id */
  const showMeter = async (id) => {
    const own = question;
    try {
      const found = await lacre.get(file("meters/" + id + ".json"));
      if (own !== question) {
        return;
      }
      meter = found;
    } catch (error) {
      failure = /** @type {Error} */ (error);
    }
    lacre.redraw();
    document.getElementById("values")?.scrollIntoView();
    document.getElementById("values")?.focus({ preventScroll: true });
  };

  /** @param {Outliers} of @param {boolean} clear whether the page shows no objection or correction */
  const standsOut = (of, clear) => {
    const list = of.outliers.filter(chosen), { first, last } = of.compared[0] || { first: "", last: "" };
    const shown = list.slice(0, allOutliers ? list.length : shownAtFirst);
    const days = first ? Math.round((Date.parse(last) - Date.parse(first)) / 86400000) + 1 : 0;
    return el("section", { "aria-labelledby": "outliers" }, el("h2", { id: "outliers" }, t("outliers")),
      list.length === 0 && (clear ? el("p", { class: "card verdict good" }, lacre.badge("good", t("outliersNone"))) :
        el("p", { class: "quiet" }, t("outliersNoOther"))),
      list.length > 0 && el("div", { class: "cards two" }, shown.map((o) => {
        const { title, text, innocent } = told(o);
        return el("article", { class: "card verdict doubt outlier" }, el("h3", null, title),
          el("p", { class: "quiet" },
            o.meter && lacre.meterLink(o.meter), o.site && " · ", o.site && lacre.said(o.site)),
          el("p", null, text), el("p", { class: "quiet" }, t("innocent") + " " + innocent),
          o.kind.startsWith("lane_") && el("p", null, el("a", {
            href: lacre.root + "trends/?" + new URLSearchParams({ site: o.site || "", until: day }),
          }, t("compareLanes"))),
          o.meter && el("button", {
            type: "button", class: "button second screen", click: () => showMeter(String(o.meter)),
          }, t("show")));
      })),
      list.length > shownAtFirst && !allOutliers && el("p", { class: "screen" }, el("button", {
        type: "button", class: "button second", click: () => { allOutliers = true; lacre.redraw(); },
      }, t("all", { count: lacre.number(list.length) }))),
      list.length > 0 && el("p", { class: "quiet" }, t("outliersWhat")),
      !inspected && el("p", { class: "quiet" }, t("notInspected")),
      days < 7 && el("p", { class: "quiet" }, t("outliersFew", { count: days })));
  };

  /**
   * Joins narrow bins, so that a histogram with a fixed width has about forty bars at most. It never divides a bin, so
   * each bar has a published count between two published edges.
   * @param {Values} values
   * @returns {Bin[]}
   */
  const parts = ({ width, edges, counts }) => {
    const bins = counts.map((count, i) => ({ from: edges[i], to: edges[i + 1], count }));
    if (!width) {
      return bins;
    }
    const least = Math.max(Number(width), (Number(edges[edges.length - 1]) - Number(edges[0])) / 40);
    const power = 10 ** Math.floor(Math.log10(least));
    const step = power * ([1, 2, 5, 10].find((f) => f * power >= least * 0.999) || 10);
    /** @param {string} edge */
    const stepOf = (edge) => Math.floor(Number(edge) / step + 1e-6); // 0.3 / 0.1 is less than 3

    /** @type {Bin[]} */
    const bars = [];
    for (const bin of bins) {
      const last = bars[bars.length - 1];
      const narrow = Number(bin.to) - Number(bin.from) < step;
      if (last && narrow && stepOf(bin.from) === stepOf(last.from)) {
        last.to = bin.to;
        last.count += bin.count;
      } else {
        bars.push(bin);
      }
    }
    return bars;
  };

  /**
   * @param {WithQuantiles & {values?: Values, hidden?: boolean, measured: number}} of
   * @param {string} [who] the meter, unless the values are those of all meters
   */
  const distribution = (of, who) => {
    const { values, hidden, measured } = of;
    if (!values || !lacre.quantiles.has(of)) {
      const later = !values && summary?.provisional;
      return el("p", { class: "quiet" },
        t(measured === 0 ? "valuesNone" : hidden ? "valuesHidden" : later ? "valuesLater" : "valuesFew"));
    }
    const { unit } = values;
    const title = (who ? who + " · " : "") + t("valuesOf", { day: dateText(day), unit });
    const percentile = (/** @type {Percentile} */ which) => lacre.quantiles.text({ ...of, unit }, which);
    const text = t("valuesText", { count: lacre.number(values.count), p50: percentile("p50"), p05: percentile("p05"),
      p95: percentile("p95") });

    const countsEstimated = !who && lacre.quantiles.estimated(of);
    const countOf = (/** @type {Bin} */ bin) => (countsEstimated ? "≈\u00a0" : "") + lacre.number(bin.count);
    const all = parts(values);
    const chart = lacre.chart.bars({
      title, description: text, x: { title: unit }, y: { title: t(countsEstimated ? "countEstimated" : "count") },
      histogram: { end: lacre.number(all[all.length - 1].to) },
      bars: all.map((bin) => ({
        label: lacre.number(bin.from), value: bin.count,
        hint: lacre.quantiles.range(bin.from, bin.to) + " " + unit + ": " + countOf(bin),
      })),
    });
    const table = lacre.table({
      caption: title, rows: all, columns: [
        { title: t("from"), cell: (row) => lacre.number(row.from) + " " + unit, number: true },
        { title: t("to"), cell: (row) => lacre.number(row.to) + " " + unit, number: true },
        { title: t("count"), cell: countOf, number: true },
      ],
    });
    const omitted = measured > values.count &&
      el("p", { class: "quiet" }, t("valuesOmitted", { count: lacre.number(measured - values.count) }));
    return [chart, countsEstimated && el("p", { class: "estimated" }, t("valuesEstimated")), el("p", null, text),
      lacre.quantiles.note([of]), el("p", { class: "quiet" }, t("valuesBars"), !who && " " + t("valuesBarsAll")),
      omitted, el("details", null, el("summary", null, t("asTable")), table)];
  };

  /** @param {Refused[]} list @param {number} all @param {string} name of the module */
  const reasons = (list, all, name) => list.length === 0 ? el("p", { class: "quiet" }, t("noRefusals")) : lacre.table({
    caption: t("whyText"), rows: [...list].sort((a, b) => b.count - a.count), columns: [
      { title: t("reason"), cell: (row) => lacre.refusalText(row.name, lacre.builtIn(name)), sort: (row) => row.name },
      { title: t("count"), cell: (row) => lacre.number(row.count), sort: (row) => row.count, number: true },
      { title: t("share"), cell: (row) => percent(row.count, all) + " %", number: true },
    ],
  });

  /** @param {Summary} of */
  const drawn = (of) => {
    if (meter) {
      return [distribution(meter, meter.meter), el("p", { class: "screen" }, el("button", {
        type: "button", class: "button second",
        click: () => { [meter, site] = [undefined, ""]; remember(); lacre.redraw(); },
      }, t("whole"))), el("h3", null, t("why")),
      reasons(meter.refusals, meter.measured + meter.refused, meter.instrument)];
    }
    if (site) { // the day's summary has values and reasons only for all meters together
      return [el("p", { class: "quiet" }, t("valuesChoose")), el("p", { class: "screen" },
        of.meters.filter(chosen).slice(0, rowsAtFirst).flatMap((row) => [el("button", {
          type: "button", class: "button second", click: () => showMeter(row.meter),
        }, row.meter), " "]))];
    }
    const several = of.instruments.length > 1;
    const busiest = [...of.instruments].sort((a, b) => b.totals.measured - a.totals.measured);
    return busiest.filter((one) => !instrument || one.name === instrument).flatMap((one) => {
      const { measured } = one.totals;
      const hidden = of.meters.every((row) => row.instrument !== one.name || row.hidden);
      return [
        several && el("h3", null, lacre.instrument(one.name)), distribution({ ...one, hidden, measured }),
        el(several ? "h4" : "h3", null, t("why")), reasons(one.refusals, measured + one.totals.refused, one.name),
      ].flat();
    });
  };

  const refusalsByDay = () => {
    const rates = month.map((of) => ({
      day: of.day, percent: 100 * of.refused / Math.max(1, of.measured + of.refused),
    }));
    return rates.length > 1 && el("section", { class: "card" }, el("h2", null, t("month")), lacre.chart.bars({
      title: t("monthText"), description: "", height: 200, y: { title: "%" }, bars: rates.map((of) => ({
        label: String(Number(of.day.slice(8))), value: of.percent,
        hint: dateText(of.day) + ": " + lacre.number(String(of.percent), 1) + " %",
      })),
    }), el("details", null, el("summary", null, t("asTable")), lacre.table({
      caption: t("monthText"), rows: rates, columns: [
        { title: t("day"), cell: (row) => dateText(row.day), sort: (row) => row.day },
        { title: t("refusedShare"), cell: (row) => lacre.number(String(row.percent), 1) + " %",
          sort: (row) => row.percent, number: true },
      ],
    })));
  };

  /** @param {Summary} of */
  const meters = (of) => {
    const rows = of.meters.filter(chosen);
    const refusedShare = (/** @type {Row} */ row) => row.refused / (row.measured + row.refused || 1);
    const against = (/** @type {Row} */ row) => Number(of.objections?.some((o) => o.meter === row.meter) || false);
    const shown = allRows ? rows : [...rows].sort((a, b) =>
      against(b) - against(a) || refusedShare(b) - refusedShare(a)).slice(0, rowsAtFirst);
    return el("section", { class: "card" }, el("h2", null, t("perMeter")), lacre.table({
      caption: t("perMeterCaption", { shown: lacre.number(shown.length), all: lacre.number(rows.length) }),
      rows: shown, columns: [
        { title: t("meter"), sort: (row) => row.meter,
          cell: (row) => [lacre.meterLink(row.meter), ...lacre.objections.badges(of.objections, row.meter)] },
        { title: t("place"), cell: (row) => lacre.said(row.site || "–"), sort: (row) => row.site || "" },
        { title: t("count"), cell: (row) => lacre.number(row.measured), sort: (row) => row.measured, number: true },
        { title: t("refusedShare"), cell: (row) => percent(row.refused, row.measured + row.refused) + " %",
          sort: refusedShare, number: true },
        { title: t("median"), cell: (row) => lacre.quantiles.text(row, "p50"),
          sort: (row) => lacre.quantiles.estimate(row, "p50") || 0, number: true },
        { title: t("silence"), cell: (row) => lacre.number(row.silent_minutes) + "\u00a0min",
          sort: (row) => row.silent_minutes, number: true },
      ],
    }), lacre.quantiles.note(shown), rows.length > shown.length && el("button", {
      type: "button", class: "button second screen", click: () => { allRows = true; lacre.redraw(); },
    }, t("all", { count: lacre.number(rows.length) })));
  };

  lacre.page({
    name: "statistics", title: () => t("title"), draw: () => {
      const head = [el("h1", null, t("title")), el("p", { class: "lead" }, t("lead"))];
      const { first, last } = reach();
      if (!first) {
        return [...head, failure ? el("p", { class: "card", role: "alert" }, failure.message) :
          index && el("p", { class: "card" }, t("none"))];
      }
      if (!summary || !outliers) {
        return [...head, choice(), failure ? el("p", { class: "card", role: "alert" }, failure.message) :
          !has(day) && el("p", { class: "card" }, t("noDay", { first: dateText(first), last: dateText(last) }))];
      }
      if (summary.meters.length === 0) {
        return [...head, choice(), el("p", { class: "card" }, t("noMeters"))];
      }
      const open = summary.provisional, objected = objections(summary), later = challenges(summary);
      return [...head, choice(),
        el("p", { class: "standing" }, el("strong", null, dateText(day)), " ",
          lacre.badge(open ? "doubt" : "good", open ? t("open") : t("closed")), " ",
          el("span", { class: "quiet" }, open ? t("openWhy") : t("closedWhy"))),
        !summary.meters.some(chosen) && el("p", { class: "card" }, t("noneChosen"), " ",
          el("a", { href: lacre.root + "meters/?q=" + encodeURIComponent(site) }, t("amongAll"))),
        later, lacre.objections.section(objected, lacre.redraw),
        standsOut(outliers, inspected && !later && !objected?.length), figures(summary),
        el("section", { class: "card", id: "values", tabindex: "-1" },
          el("h2", null, t("values")), drawn(summary).flat()),
        !site && !instrument && refusalsByDay(), meters(summary),
        !site && !instrument && el("section", { class: "card" }, el("h2", null, t("computed")), lacre.table({
          caption: t("computedCaption"), rows: summary.computed, columns: [
            { title: t("organisation"), cell: (row) => lacre.said(row.organisation), sort: (row) => row.organisation },
            { title: t("count"), cell: (row) => lacre.number(row.measurements),
              sort: (row) => row.measurements, number: true },
          ],
        })),
        lacre.counterproofs(),
        el("section", { class: "card" }, el("h2", null, t("how")),
          el("p", null, t("howText", {
            size: lacre.number(summary.checkpoint.size), time: lacre.time(summary.checkpoint.block_time),
          })),
          el("p", null, t("howCheck") + " ", el("code", null, "lacre daily check DIRECTORY")),
          el("p", null, t("files") + " ",
            el("a", { href: lacre.root + file("summary.json").slice(1) }, t("summaryFile")), ", ",
            el("a", { href: lacre.root + file("outliers.json").slice(1) }, t("outliersFile")),
            inspected && [", ", el("a", { href: lacre.root + inspectionsFile().slice(1) }, t("inspectionsFile"))])),
      ];
    },
  });
  load();
})();
