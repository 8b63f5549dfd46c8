"use strict";
// The percentiles of the daily files (docs/reference/daily.md). A file of version 2 has the range that contains each
// percentile. A file of version 1 has only estimates.

var lacre = lacre || {};

/** @typedef {"p05" | "p25" | "p50" | "p75" | "p95"} Percentile */
/** @typedef {Record<Percentile, string>} Quantiles */
/** @typedef {{from: Quantiles, until: Quantiles, estimate: Quantiles}} QuantileRanges */
/** @typedef {{quantiles?: Quantiles, quantile_ranges?: QuantileRanges, unit?: string}} WithQuantiles */

lacre.quantiles = {
  /**
   * Reports whether there are percentiles.
   * @param {WithQuantiles} of
   */
  has: (of) => Boolean(of.quantile_ranges || of.quantiles),

  /**
   * Reports whether there are only estimates of the percentiles.
   * @param {WithQuantiles} of
   */
  estimated: (of) => Boolean(of.quantiles) && !of.quantile_ranges,

  /**
   * Returns the estimate of a percentile, for plotting and sorting. It is NaN if there is none.
   * @param {WithQuantiles} of
   * @param {Percentile} which
   */
  estimate: (of, which) => Number((of.quantile_ranges?.estimate || of.quantiles)?.[which]),

  /**
   * Formats a percentile with its unit: as a range, as a marked estimate, or as a dash if there is none.
   * @param {WithQuantiles} of
   * @param {Percentile} which
   * @returns {string}
   */
  text({ quantiles, quantile_ranges: ranges, unit }, which) {
    const suffix = "\u00a0" + lacre.plain(unit || "");
    if (ranges) {
      return lacre.quantiles.range(ranges.from[which], ranges.until[which]) + suffix;
    }
    return quantiles ? "≈\u00a0" + lacre.number(quantiles[which]) + suffix : "–";
  },

  /**
   * Formats the edges of a bin. It uses a word, because a dash would be confused with a minus sign.
   * @param {string} from
   * @param {string} until
   * @returns {string}
   */
  range: (from, until) => lacre.sharedWords("range", { from: lacre.number(from), until: lacre.number(until) }),

  /**
   * Returns the note that explains the estimates in a table, or false if the table has none.
   * @param {WithQuantiles[]} rows
   * @returns {HTMLElement | false}
   */
  note: (rows) => rows.some(lacre.quantiles.estimated) &&
    lacre.el("p", { class: "quiet estimated" }, lacre.sharedWords("estimated")),
};
