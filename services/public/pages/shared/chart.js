"use strict";
// SVG charts. Lines and bars differ by pattern as well as by colour. Screen readers announce the title and the
// description.

var lacre = lacre || {};

/**
 * @typedef {object} Axis
 * @property {string} [title] with the unit
 * @property {(value: number) => string} [format] formats the tick labels
 * @property {number} [from] the start of the axis; by default the smallest value
 * @property {number} [to]
 */
/** @typedef {{name: string, points: [number, number][]}} Series */
/** @typedef {{x: number, y?: number, text: string, series?: number}} Mark a labelled vertical line with a dot at y;
 * series gives its colour */
/** @typedef {{label: string, value: number, state?: "doubt" | "bad", hint?: string}} Bar */
/**
 * @typedef {object} Chart
 * @property {string} title
 * @property {string} description
 * @property {number} [height]
 * @property {boolean} [headed] a heading above the chart already shows the title
 */
/** @typedef {{from: number, to: number, start: number, end: number, axis: Axis}} Scale */

lacre.chart = {
  /**
   * Draws up to six lines over a numeric axis. A point whose y is NaN leaves a gap.
   * @param {Chart & {series: Series[], x?: Axis, y?: Axis, marks?: Mark[]}} chart
   * @returns {HTMLElement}
   */
  lines(chart) {
    const { svg } = lacre, { width, height, right, bottom, ...frame } = lacre.chart.frame(chart);
    const top = frame.top + 16 * (chart.marks || []).length; // each mark's label gets a row above the curves
    const points = chart.series.flatMap((series) => series.points);
    const y = lacre.chart.scale(points.map((point) => point[1]).filter((value) => !isNaN(value)), chart.y || {},
      height - bottom, top);
    const x = lacre.chart.scale(points.map((point) => point[0]), chart.x || {}, lacre.chart.left(y), width - right);
    const signs = (chart.marks || []).map((mark, i) => {
      const at = lacre.chart.place(x, mark.x);
      return svg("g", { class: "mark s" + ((mark.series || 0) + 1) },
        svg("line", { x1: at, x2: at, y1: frame.top + 16 * i, y2: height - bottom }),
        mark.y !== undefined && svg("circle", { cx: at, cy: lacre.chart.place(y, mark.y), r: 4 }));
    });
    const words = (chart.marks || []).map((mark, i) => { // drawn last, so that labels cover the lines
      const at = lacre.chart.place(x, mark.x), long = 7.6 * mark.text.length;
      const before = at + 6 + long > width && at - 6 - long >= 0; // left of its line if it does not fit on the right
      return svg("g", { class: "mark" }, svg("text", {
        x: before ? at - 6 : Math.max(0, Math.min(at + 6, width - long)), y: frame.top + 10 + 16 * i,
        "text-anchor": before ? "end" : "start",
      }, mark.text));
    });
    return lacre.chart.figure(chart, width, height, [
      ...lacre.chart.axes(x, y), ...chart.series.flatMap((series, i) => lacre.chart.runs(series).map((run) => {
        const at = run.map((point) => [lacre.chart.place(x, point[0]).toFixed(1),
          lacre.chart.place(y, point[1]).toFixed(1)]);
        return at.length === 1 ? svg("circle", { class: "line s" + (i + 1), cx: at[0][0], cy: at[0][1], r: 3 }) :
          svg("polyline", { class: "line s" + (i + 1), points: at.join(" ") });
      })), ...signs, ...words,
    ], chart.series);
  },

  /**
   * Splits a series at its gaps.
   * @param {Series} series
   */
  runs(series) {
    /** @type {Series["points"][]} */
    const runs = [[]];
    for (const point of series.points) {
      if (isNaN(point[1])) {
        runs.push([]);
      } else {
        runs[runs.length - 1].push(point);
      }
    }
    return runs.filter((run) => run.length > 0);
  },

  /**
   * Draws a bar chart. Labels that do not fit are skipped. In a histogram, each label is placed at the start of its
   * bar, and the bars are as wide as the space between two labels.
   * @param {Chart & {bars: Bar[], y?: Axis, x?: Axis, histogram?: {end: string}}} chart end labels the last edge
   * @returns {HTMLElement}
   */
  bars(chart) {
    const { svg } = lacre, { width, height, right, top, bottom } = lacre.chart.frame(chart);
    const y = lacre.chart.scale(chart.bars.map((bar) => bar.value), { from: 0, ...chart.y }, height - bottom, top);
    const left = lacre.chart.left(y);
    const step = (width - left - right) / Math.max(1, chart.bars.length);
    const wide = chart.histogram ? Math.max(step * 0.84, step - 3) : Math.min(step * 0.84, 72);
    const end = chart.histogram?.end || "";
    const longest = Math.max(1, end.length, ...chart.bars.map((bar) => bar.label.length));
    const letter = chart.histogram ? 8 : 7; // digits are wider than the average letter
    const every = Math.max(1, Math.ceil((longest * letter + 8) / step));
    const endsAt = width - right, labelY = height - bottom + 18;
    /** @param {number} at */
    const coversEnd = (at) => Boolean(end) && at + longest * letter / 2 + 8 > endsAt - end.length * letter;
    const bars = chart.bars.map((bar, i) => {
      const at = left + i * step, up = lacre.chart.place(y, bar.value);
      return svg("g", { class: "bar " + (bar.state || "") },
        svg("title", null, bar.hint || bar.label + ": " + lacre.chart.text(y, bar.value)),
        svg("rect", { x: at + (step - wide) / 2, width: wide, y: up, height: Math.max(0, height - bottom - up) }),
        i % every === 0 && !coversEnd(at) &&
          svg("text", { x: chart.histogram ? at : at + step / 2, y: labelY, "text-anchor": "middle" }, bar.label));
    });
    if (end) {
      bars.push(svg("g", { class: "grid" }, svg("text", { x: endsAt, y: labelY, "text-anchor": "end" }, end)));
    }
    const x = { from: 0, to: 0, start: left, end: width - right, axis: chart.x || {} };
    return lacre.chart.figure(chart, width, height, [...lacre.chart.axes(x, y), ...bars], []);
  },

  /**
   * Returns a percentage with a proportional bar, for a table cell.
   * @param {number} part of 1
   * @returns {HTMLElement}
   */
  share(part) {
    const { el, svg } = lacre;
    return el("span", { class: "share" }, lacre.number(100 * part, 1) + "\u00a0%",
      svg("svg", { viewBox: "0 0 100 8", preserveAspectRatio: "none", "aria-hidden": "true" },
        svg("rect", { width: 100, height: 8 }), svg("rect", { class: "part", width: 100 * part, height: 8 })));
  },

  /** @param {Chart} chart */
  frame(chart) {
    const width = Math.max(300, Math.min(960, document.documentElement.clientWidth - 64));
    return { width, height: chart.height || 260, right: 16, top: 24, bottom: 44 };
  },

  /**
   * Returns the left margin that the labels of the y axis need.
   * @param {Scale} y
   */
  left: (y) => Math.max(56,
    ...lacre.chart.ticks(y, 4).map((value) => 12 + 8 * lacre.chart.text(y, value).length)),

  /**
   * @param {number[]} values
   * @param {Axis} axis
   * @param {number} start
   * @param {number} end
   * @returns {Scale}
   */
  scale(values, axis, start, end) {
    const least = values.reduce((a, b) => Math.min(a, b), Infinity);
    const most = values.reduce((a, b) => Math.max(a, b), -Infinity);
    const from = axis.from ?? (isFinite(least) ? least : 0);
    const to = axis.to ?? (isFinite(most) ? most : 1);
    return { from, to: to > from ? to : from + 1, start, end, axis };
  },

  /** @param {Scale} scale @param {number} value */
  place: (scale, value) => scale.start + (value - scale.from) / (scale.to - scale.from) * (scale.end - scale.start),

  /** @param {Scale} scale @param {number} value */
  text: (scale, value) => scale.axis.format ? scale.axis.format(value) : lacre.number(String(+value.toPrecision(6))),

  /**
   * Returns round tick values within a scale.
   * @param {Scale} scale
   * @param {number} count the approximate number of ticks
   * @returns {number[]}
   */
  ticks(scale, count) {
    const rough = (scale.to - scale.from) / count, power = 10 ** Math.floor(Math.log10(rough));
    const step = power * ([1, 2, 5, 10].find((factor) => factor * power >= 0.7 * rough) || 10);
    const ticks = [];
    for (let n = Math.ceil(scale.from / step); n * step <= scale.to + step / 1e6; n++) {
      ticks.push(+(n * step).toPrecision(12));
    }
    return ticks;
  },

  /** @param {Scale} x has no ticks if its range is empty @param {Scale} y */
  axes(x, y) {
    const { svg } = lacre, { place, text, ticks } = lacre.chart;
    const parts = ticks(y, 4).map((value) => svg("g", { class: "grid" },
      svg("line", { x1: x.start, x2: x.end, y1: place(y, value), y2: place(y, value) }),
      svg("text", { x: x.start - 8, y: place(y, value) + 4, "text-anchor": "end" }, text(y, value))));
    if (x.to > x.from) {
      parts.push(...ticks(x, (x.end - x.start) / 90).map((value) => svg("g", { class: "grid" },
        svg("text", {
          x: place(x, value), y: y.start + 18, "text-anchor": place(x, value) > x.end - 16 ? "end" : "middle",
        }, text(x, value)))));
    }
    parts.push(svg("g", { class: "grid" },
      svg("text", { x: 0, y: 12 }, y.axis.title || ""),
      svg("text", { x: x.end, y: y.start + 38, "text-anchor": "end" }, x.axis.title || "")));
    return parts;
  },

  /**
   * @param {Chart} chart
   * @param {number} width
   * @param {number} height
   * @param {SVGElement[]} parts
   * @param {Series[]} series
   * @returns {HTMLElement}
   */
  figure(chart, width, height, parts, series) {
    const { el, svg } = lacre;
    return el("figure", { class: "chart" }, !chart.headed && el("figcaption", null, chart.title),
      svg("svg", {
        viewBox: `0 0 ${width} ${height}`, role: "img", "aria-label": chart.title + ". " + chart.description,
      },
        svg("desc", null, chart.description), parts),
      series.length > 1 && el("ul", { class: "legend" }, series.map((one, i) => el("li", null,
        svg("svg", { viewBox: "0 0 28 8", "aria-hidden": "true" },
          svg("line", { class: "line s" + (i + 1), x1: 0, x2: 28, y1: 4, y2: 4 })), one.name))));
  },
};
