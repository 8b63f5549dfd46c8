"use strict";
// Numbers and times as the reader's language writes them.

var lacre = lacre || {};

/** How dates and numbers are written: English as most of the world reads it. */
lacre.locale = () => lacre.language === "en" ? "en-GB" : lacre.language;

/**
 * A number, or the decimal text of one, which loses no digit. Without decimals it keeps those that the text has.
 * @param {string | number} value
 * @param {number} [decimals]
 * @returns {string}
 */
lacre.number = (value, decimals) => {
  const text = String(value);
  if (!/^-?\d+(\.\d+)?$/.test(text)) {
    return text;
  }
  const digits = decimals ?? Math.min(20, (text.split(".")[1] || "").length);
  const format = new Intl.NumberFormat(lacre.locale(),
    { minimumFractionDigits: digits, maximumFractionDigits: digits });
  return format.format(/** @type {any} */ (text)); // browsers take decimal text as it is
};

/**
 * A text with numbers, such as "1.25 m" or "-23.55°, -46.63°", as the reader's language writes them.
 * @param {string} text
 * @returns {string}
 */
lacre.numbers = (text) => text.replace(/[\w.-]+/g,
  (word) => word.length < 16 ? lacre.number(word) : word) // a longer one is a part of a key
  .replace(" permille", " ‰").replace(/ us$/, " µs");

/**
 * Formats a time of RFC 3339. Any other text is returned as it is.
 * @param {string} rfc3339
 * @param {Intl.DateTimeFormatOptions} how
 * @returns {string}
 */
lacre.formatTime = (rfc3339, how) => {
  const time = new Date(rfc3339);
  return isNaN(time.getTime()) ? rfc3339 : new Intl.DateTimeFormat(lacre.locale(), how).format(time);
};

/**
 * A time in the reader's zone, followed by UTC if that differs. With day, the name of a UTC day, as daily files have.
 * @param {string} rfc3339
 * @param {{day?: boolean}} [options]
 * @returns {string}
 */
lacre.time = (rfc3339, options = {}) => {
  if (options.day) {
    return lacre.formatTime(rfc3339, { dateStyle: "long", timeZone: "UTC" });
  }
  const time = new Date(rfc3339), local = lacre.formatTime(rfc3339, { dateStyle: "medium", timeStyle: "long" });
  if (!time.getTimezoneOffset()) {
    return local;
  }
  const dateStyle = time.getDate() === time.getUTCDate() ? undefined : "medium";
  return `${local} (${lacre.formatTime(rfc3339, { dateStyle, timeStyle: "short", timeZone: "UTC" })} UTC)`;
};

/**
 * The date of a time in the reader's zone.
 * @param {string} rfc3339
 * @returns {string}
 */
lacre.day = (rfc3339) => lacre.formatTime(rfc3339, { dateStyle: "long" });

/**
 * The start or end of a validity in the reader's zone. It has the hour, because a date alone would seem included.
 * @param {string} rfc3339
 * @returns {string}
 */
lacre.limit = (rfc3339) => lacre.formatTime(rfc3339, { dateStyle: "medium", timeStyle: "short" });

/**
 * The time of day in the reader's zone.
 * @param {string} rfc3339
 * @param {boolean} [zone] whether to name the zone
 * @returns {string}
 */
lacre.clock = (rfc3339, zone) => lacre.formatTime(rfc3339, { timeStyle: zone ? "long" : "medium" });

/**
 * How long ago a time was, in one unit: "3 minutes ago".
 * @param {string} rfc3339
 * @returns {string}
 */
lacre.ago = (rfc3339) => {
  const seconds = (new Date(rfc3339).getTime() - Date.now()) / 1000;
  /** @type {[Intl.RelativeTimeFormatUnit, number][]} */
  const units = [["year", 31557600], ["month", 2629800], ["day", 86400], ["hour", 3600], ["minute", 60],
    ["second", 1]];
  const [unit, length] = units.find(([, length]) => Math.abs(seconds) >= length) || ["second", 1];
  return new Intl.RelativeTimeFormat(lacre.locale(), { numeric: "auto" }).format(Math.trunc(seconds / length), unit);
};
