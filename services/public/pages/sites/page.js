"use strict";
// The sites page: a map and a list of the same sites.

(() => {
  const { el, metersWords: t } = lacre, { asked, go } = lacre.meters;
  /** @typedef {{meter: string, lane?: number, light: Light, doubted?: boolean, standing: string,
   *   instrument: string}} SiteMeter */
  /** @typedef {Place & {light: Light, meters: SiteMeter[]}} Site */
  /** @typedef {{found: number, page: number, pages: number, as_of: string, hidden: number, sites: Site[],
   *   points: [number, number, Light, string, string][]}} Sites */
  /** @type {Sites | undefined} */
  let found;
  /** @type {lacre.Refusal | undefined} */
  let failure;
  /** @type {Bounds | undefined} */
  let shown;
  let question = 0;

  const ask = async () => {
    const own = ++question, wanted = new URLSearchParams();
    for (const name of ["q", "page"]) {
      const value = asked().get(name);
      if (value) {
        wanted.set(name, value);
      }
    }
    try {
      const answer = await lacre.get("/api/sites" + (String(wanted) && "?" + wanted));
      if (own === question) {
        found = answer;
        failure = shown = undefined;
      }
    } catch (error) {
      if (own === question) {
        failure = /** @type {lacre.Refusal} */ (error);
        lacre.meters.later(failure, () => own === question && ask());
      }
    }
    lacre.redraw();
  };

  /** @param {Sites} sites @returns {Child[]} */
  const draw = (sites) => {
    const q = asked().get("q") || "";
    if (!q && sites.found === 0 && sites.hidden === 0) {
      return [el("p", { class: "card" }, t("noMeters"))];
    }
    const points = sites.points.map(([latitude, longitude, light, name, meter]) => ({ latitude, longitude, light, name,
      meter }));
    return [
      lacre.meters.search(t("sitesSearch"), (q) => go({ q })),
      lacre.siteMap(points, shown, (bounds) => { shown = bounds; lacre.redraw(); }),
      el("section", { class: "card" }, lacre.table({
        caption: t("sitesCaption", { count: lacre.number(sites.found) }), rows: sites.sites, empty: t("sitesNothing"),
          columns: [
          { title: t("place"), cell: (row) => row.name ? lacre.said(row.name) : t("noPlace"),
            sort: (row) => row.name },
          { title: t("lanes"), cell: (row) => el("div", { class: "lanes" },
            row.meters.map((m) => el("span", { class: "whole" },
            lacre.meters.link(m.meter), m.lane ? " " + t("lane", { lane: m.lane }) : null))) },
          { title: lacre.meters.stateTitle(),
            cell: (row) => el("div", { class: "lanes" }, row.meters.filter((m, i, all) =>
              all.findIndex((other) => other.light === m.light && other.standing === m.standing) === i)
              .map(lacre.meters.state)),
            sort: (row) => row.light },
          { title: t("coordinates"), cell: (row) => row.latitude === undefined || row.longitude === undefined ?
            el("span", { class: "quiet" }, t("noCoordinates")) : lacre.number(row.latitude, 4) + "°, " +
              lacre.number(row.longitude, 4) + "°" },
          { title: lacre.sharedWords("statistics"), cell: (row) => row.name && el("a", {
            href: lacre.root + "trends/?" + new URLSearchParams({ site: row.name }),
            "aria-label": t("trends") + ": " + lacre.plain(row.name),
          }, t("trends")) },
        ],
      }), lacre.meters.pager(sites.page, sites.pages, (page) => go({ q, page: String(page) }))),
      sites.hidden > 0 && el("p", { class: "quiet" }, t("sitesHidden", { count: lacre.number(sites.hidden) })),
    ];
  };

  lacre.page({
    name: "sites", title: () => t("sitesTitle"), draw: () => [
      el("h1", null, t("sitesTitle")), el("p", { class: "lead" }, t("sitesLead")),
      ...(failure ? [el("p", { role: "alert", class: "card" }, failure.message)] : found ? draw(found) :
        [el("p", { class: "quiet" }, t("loading"))]),
    ],
  });
  addEventListener("popstate", ask);
  ask();
})();
