"use strict";
// Draws a bill's energy by day and by hour, and lists it in tables. The billing engine has computed every amount.

var lacre = lacre || {};

/** @typedef {{imported: string, exported: string}} Energy exact decimals, in kWh */
/** @typedef {string} LocalTime RFC 3339, with the offset of the bill's zone */
/**
 * @typedef {object} BillStep a day or an hour
 * @property {LocalTime} from
 * @property {Energy} [energy] absent if no interval is billed in the step
 * @property {"gap" | "challenged"} [flaw]
 */

lacre.consumption = (() => {
  const { el, svg, chart, billWords: t } = lacre;

  /**
   * The day whose hours are shown. It outlasts a change of language.
   * @type {WeakMap<Bill, number>}
   */
  const chosenDays = new WeakMap();

  /**
   * Formats a time as the clocks of the bill's zone show it, whatever the browser knows about that zone.
   * @param {LocalTime} time
   * @param {Intl.DateTimeFormatOptions} how
   */
  const wallClock = (time, how) => lacre.formatTime(time.slice(0, 19) + "Z", { ...how, timeZone: "UTC" });

  /** @param {LocalTime} time */
  const offset = (time) => "UTC" + (/[+-]\d\d:\d\d$/.exec(time)?.[0] || "");

  /** @param {BillStep} step */
  const date = (step) => step.from.slice(0, 10);

  /** @param {BillStep} step */
  const clock = (step) => step.from.slice(11, 16);

  /** @param {BillStep} step */
  const dayName = (step) => wallClock(step.from, { weekday: "short", day: "2-digit", month: "2-digit" });

  /**
   * Returns a table with a row for each name. All amounts get as many decimals as the longest has.
   * @param {string} caption
   * @param {string} heading of the names
   * @param {{name: Child, energy?: Energy, flaw?: BillStep["flaw"]}[]} rows
   */
  const table = (caption, heading, rows) => {
    const directions = /** @type {const} */ (["imported", "exported"]);
    const amounts = rows.flatMap(({ energy }) => energy ? [energy.imported, energy.exported] : []);
    const decimals = amounts.reduce((most, amount) => Math.max(most, amount.split(".")[1]?.length || 0), 0);
    return el("div", { class: "table energies", tabindex: "0", role: "region", "aria-label": caption },
      el("table", null, el("caption", null, caption),
        el("thead", null, el("tr", null, el("th", { scope: "col" }, heading),
          directions.map((direction) => el("th", { scope: "col", class: "number" }, t(`${direction}Short`))))),
        el("tbody", null, rows.map(({ name, energy, flaw }) => el("tr", null,
          el("th", { scope: "row" }, name, flaw && el("small", null, t(flaw))),
          directions.map((direction) =>
            el("td", { class: "number" }, energy ? lacre.number(energy[direction], decimals) : "–")))))));
  };

  /** @param {("imported" | "exported" | "gap" | "challenged")[]} kinds */
  const legend = (kinds) => el("ul", { class: "legend" }, kinds.map((kind) => el("li", null,
    svg("svg", { viewBox: "0 0 14 14", "aria-hidden": "true" },
      svg("rect", { class: kind, x: 1, y: 1, width: 12, height: 12 })),
    t(kind === "exported" ? "exportedBelow" : kind))));

  /**
   * Draws import above the axis and export below it. A step with a flaw is marked over the chart's whole height, so
   * that a gap cannot be taken for a time without consumption.
   * @param {string} title
   * @param {BillStep[]} steps
   * @param {(step: BillStep) => string} label
   * @param {(index: number) => void} [choose] is called after a click on a step
   */
  const bars = (title, steps, label, choose) => {
    const about = { title, description: t("chartText"), height: 220 };
    const { width, height, top } = chart.frame(about);
    const right = 20; // half a label
    const floor = height - 24;
    const imports = steps.map((step) => Number(step.energy?.imported || 0));
    const exports = steps.map((step) => -Number(step.energy?.exported || 0));
    const axis = { title: "kWh", format: (/** @type {number} */ value) => lacre.number(Math.abs(value)) };
    const headroom = 1.15; // so that the longest bar does not hide its mark
    const y = chart.scale([0, ...imports, ...exports].map((value) => headroom * value), axis, floor, top);
    const left = Math.max(28, ...chart.ticks(y, 4).map((value) => 12 + 8 * chart.text(y, value).length));
    const x = { from: 0, to: steps.length, start: left, end: width - right, axis: {} };
    const pitch = (x.end - x.start) / steps.length;
    const labelEvery = Math.ceil(56 / pitch);

    /** @param {string} kind @param {number} index @param {number} low @param {number} high */
    const column = (kind, index, low, high) => svg("rect", {
      class: kind, x: chart.place(x, index + 0.1), width: 0.8 * pitch,
      y: chart.place(y, high), height: chart.place(y, low) - chart.place(y, high),
    });
    const columns = steps.map((step, i) => svg("g", { class: "step", click: choose && (() => choose(i)) },
      column(step.flaw || "target", i, y.from, y.to),
      column("imported", i, 0, imports[i]),
      column("exported", i, exports[i], 0),
      i % labelEvery === 0 &&
        svg("text", { x: chart.place(x, i + 0.5), y: floor + 18, "text-anchor": "middle" }, label(step))));
    const zero = chart.place(y, 0);
    const figure = chart.figure(about, width, height, [
      ...chart.axes({ ...x, to: 0 }, y), ...columns,
      svg("line", { class: "zero", x1: x.start, x2: x.end, y1: zero, y2: zero }),
    ], []);
    const flaws = new Set(steps.flatMap((step) => step.flaw || []));
    figure.append(legend(y.from < 0 ? ["imported", "exported", ...flaws] : ["imported", ...flaws]));
    return figure;
  };

  /**
   * Renders the hours of one day. If the clocks change on that day, the table gives each hour's offset.
   * @param {Bill} bill
   * @param {BillStep} day
   */
  const hoursOf = (bill, day) => {
    const hours = (bill.hours || []).filter((hour) => date(hour) === date(day));
    const clocksChange = hours.some((hour) => offset(hour.from) !== offset(day.from));
    const title = t("byHour", { day: wallClock(day.from, { dateStyle: "long" }) });
    const rows = hours.map((hour) => ({ ...hour, name: clock(hour) + (clocksChange ? " " + offset(hour.from) : "") }));
    return el("div", null, bars(title, hours, clock),
      clocksChange && el("p", null, t("clocksChange")),
      el("details", null, el("summary", null, t("hoursTable")), table(title + " (kWh)", t("hour"), rows)));
  };

  /**
   * Renders the days of a bill, and the hours of the day that the reader chooses: at first, the earliest with a flaw.
   * @param {Bill} bill
   * @param {BillStep[]} days
   */
  const draw = (bill, days) => {
    const hours = el("div", { id: "hours" });
    const menu = el("select", { id: "day", change: (event) => choose(event.target.selectedIndex) },
      days.map((day) => el("option", { value: date(day) },
        wallClock(day.from, { dateStyle: "medium" }), day.flaw && ` (${t(day.flaw)})`)));
    /** @param {number} index */
    const choose = (index) => {
      chosenDays.set(bill, index);
      menu.selectedIndex = index;
      hours.replaceChildren(hoursOf(bill, days[index]));
    };
    choose(chosenDays.get(bill) ?? Math.max(0, days.findIndex((day) => day.flaw)));
    return [
      el("div", { id: "days" },
        bars(t("byDay"), days, (day) => wallClock(day.from, { day: "2-digit", month: "2-digit" }), choose),
        el("details", null, el("summary", null, t("daysTable")),
          table(t("byDay") + " (kWh)", t("day"), days.map((day) => ({ ...day, name: dayName(day) }))))),
      bill.hours && el("div", null, el("label", { class: "screen" }, t("chooseDay"), menu), hours),
    ];
  };
  return { draw, table, wallClock, offset };
})();
