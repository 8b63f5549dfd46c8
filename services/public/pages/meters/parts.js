"use strict";
// Code shared by the meter and site pages: state labels, places, search and pagination.

var lacre = lacre || {};

/** @typedef {"good" | "doubt" | "bad"} Light */
/** @typedef {{name: string, lane?: number, latitude?: number, longitude?: number}} Place */
/**
 * @typedef {object} MeterRow as /api/meters gives it
 * @property {string} meter
 * @property {Light} light
 * @property {boolean} [doubted]
 * @property {boolean} [corrected] the site, the seal and the parameters are shown as corrected
 * @property {boolean} [ends_soon]
 * @property {string} [stands_out] a day of the statistics
 * @property {string} standing
 * @property {Place} [site]
 * @property {boolean} [hidden]
 * @property {string} instrument
 * @property {string} module_standing
 * @property {string} [verified_until]
 * @property {string} [captured]
 * @property {string} [alive]
 */

lacre.meters = {
  /** Maps a meter's standing to its text key. */
  standings: /** @type {const} */ ({
    "in service": "inService", "suspended": "suspended", "out of verification": "unverified", "barred": "barred",
    "decommissioned": "decommissioned",
  }),

  /** Returns the title of a column of states. An old ledger does not give today's. */
  stateTitle: () => lacre.metersWords(lacre.oldDate ? "lastState" : "state"),

  /**
   * Returns a badge for a meter's state, and another if its data are shown as corrected.
   * @param {{light: Light, standing: string, doubted?: boolean, corrected?: boolean, ends_soon?: boolean,
   *   module_standing?: string}} row
   * @returns {HTMLElement}
   */
  state(row) {
    const t = lacre.metersWords;
    let word = t(lacre.meters.standings[/** @type {keyof typeof lacre.meters.standings} */ (row.standing)]);
    if (row.standing === "in service" && row.light !== "good") {
      word = t(row.light === "bad" ? "moduleEnded" : row.doubted ? "doubted" :
        row.ends_soon ? "endsSoon" : "standsOut");
    }
    const badge = lacre.badge(row.light, word);
    return row.corrected ? lacre.el("span", null, badge, " ", lacre.badge("doubt", t("asCorrected"))) : badge;
  },

  /**
   * @param {Place | undefined} site
   * @param {boolean} [hidden]
   * @returns {Child[]}
   */
  place(site, hidden) {
    const t = lacre.metersWords;
    if (!site || !site.name) {
      return [lacre.el("span", { class: "quiet" }, t(hidden ? "notShown" : "noPlace"))];
    }
    return [lacre.said(site.name), site.lane ? [", ",
      lacre.el("span", { class: "whole" }, t("lane", { lane: site.lane }))] : null].flat();
  },

  /**
   * Formats a UTC day: by default in the short form for tables.
   * @param {string} rfc3339
   * @param {Intl.DateTimeFormatOptions} [how]
   * @returns {string}
   */
  day: (rfc3339, how = { dateStyle: "medium" }) => new Intl.DateTimeFormat(lacre.locale(),
    { ...how, timeZone: "UTC" }).format(new Date(rfc3339)),

  /** @param {string} id @returns {HTMLElement} */
  link: (id) => lacre.el("a", { class: "whole", href: lacre.root + "meters/?id=" + encodeURIComponent(id) }, id),

  /**
   * Retries after a delay if the server was not ready. A server that has just started must first read the ledger.
   * @param {lacre.Refusal} error
   * @param {() => void} ask
   */
  later(error, ask) {
    if (!error.reason || error.reason === "NOT_READY") {
      setTimeout(ask, 5000);
    }
  },

  /** Returns the URL's query parameters. */
  asked: () => new URLSearchParams(location.search),

  /** @param {Date} time @returns {string} its date in the reader's zone, such as 2026-12-24 */
  localDay: (time) => new Date(time.getTime() - time.getTimezoneOffset() * 60000).toISOString().slice(0, 10),

  /** Returns the day in the reader's zone that the address asks for, or "". Older links name a time instead. */
  chosenDay() {
    const query = lacre.meters.asked(), day = query.get("day");
    const time = new Date(day ? day + "T12:00:00" : query.get("at") || "");
    return isNaN(time.getTime()) ? "" : lacre.meters.localDay(time);
  },

  /**
   * Changes the address, so that a page can be linked to and the browser's back button works.
   * @param {Record<string, string>} values an empty one is left out
   */
  go(values) {
    const next = new URLSearchParams(Object.entries(values).filter(([, value]) => value));
    history.pushState(null, "", location.pathname + (String(next) && "?" + next));
    dispatchEvent(new PopStateEvent("popstate"));
  },

  /**
   * Returns the search form for meters or sites.
   * @param {string} label
   * @param {(text: string) => void} find
   * @returns {HTMLElement}
   */
  search(label, find) {
    const { el, metersWords: t } = lacre;
    const field = el("input", {
      type: "search", name: "q", value: lacre.meters.asked().get("q") || "", maxlength: 100, autocomplete: "off",
      spellcheck: "false",
    });
    return el("form", { class: "field find", role: "search",
      submit: (event) => { event.preventDefault(); find(field.value.trim()); } },
      el("label", null, label, field), el("button", { class: "button" }, t("find")));
  },

  /**
   * Returns the links to the other pages of a list.
   * @param {number} page
   * @param {number} pages
   * @param {(page: number) => void} turn
   * @returns {HTMLElement | null}
   */
  pager(page, pages, turn) {
    const { el, metersWords: t } = lacre;
    if (pages < 2) {
      return null;
    }
    /** @param {number} to @param {string} word */
    const button = (to, word) => el("button", {
      type: "button", class: "button second", disabled: to < 1 || to > pages, click: () => turn(to),
    }, word);
    return el("nav", { class: "pager", "aria-label": t("pages") }, button(page - 1, t("earlier")),
      el("span", null, t("page", { page: lacre.number(page), pages: lacre.number(pages) })),
        button(page + 1, t("later")));
  },
};
