"use strict";
// The list of meters, or the page of the meter that the URL names.

(() => {
  const { el, metersWords: t } = lacre, { asked, go } = lacre.meters;
  /** @typedef {{registered: number, found: number, lights: Partial<Record<Light, number>>, page: number,
    pages: number,
   *   as_of: string, meters: MeterRow[]}} List */
  /** @type {List | undefined} */
  let list;
  /** @type {MeterFacts | undefined} */
  let meter;
  /** @type {lacre.Refusal | undefined} */
  let failure;
  let question = 0;

  const ask = async () => {
    const own = ++question, query = asked(), id = query.get("id");
    failure = undefined;
    try {
      const wanted = new URLSearchParams();
      const day = lacre.meters.chosenDay();
      if (id && day) {
        const [year, month, date] = day.split("-").map(Number);
        const from = new Date(year, month - 1, date), until = new Date(year, month - 1, date + 1);
        wanted.set("from", from.toISOString());
        wanted.set("until", until.toISOString());
        wanted.set("at", new Date(Math.min(until.getTime() - 1, Date.now())).toISOString());
      }
      for (const name of id ? [] : ["q", "light", "page"]) {
        const value = query.get(name);
        if (value) {
          wanted.set(name, value);
        }
      }
      const [answer] = await Promise.all([lacre.get("/api/meters" + (id ? "/" + encodeURIComponent(id) : "") +
        (String(wanted) && "?" + wanted)), lacre.loadInstruments()]);
      if (own !== question) {
        return; // a newer request replaced this one
      }
      list = id ? undefined : answer;
      meter = id ? answer : undefined;
      if (id) {
        lacre.get("/api/meters/" + encodeURIComponent(id) + "/days").then((found) => {
          answer.days = found.published ? found.days : null;
        }, () => { answer.days = null; }).then(() => own === question && lacre.redraw());
      }
    } catch (error) {
      if (own !== question) {
        return;
      }
      list = meter = undefined;
      failure = /** @type {lacre.Refusal} */ (error);
      lacre.meters.later(failure, () => own === question && ask());
    }
    lacre.redraw();
  };

  /** @param {List} found @returns {Child[]} */
  const drawList = (found) => {
    if (found.registered === 0) {
      return [el("p", { class: "card" }, t("noMeters"))];
    }
    const query = { q: asked().get("q") || "", light: asked().get("light") || "" };
    /** @param {Light | ""} light @param {number} count */
    const choice = (light, count) => el("button", {
      type: "button", class: "choice " + light, "aria-pressed": String(query.light === light),
      click: () => go({ ...query, light }),
    }, light ? el("span", { "aria-hidden": "true" }, { good: "✓ ", doubt: "! ", bad: "✗ " }[light]) : null,
    t(light || "all") + " ", el("b", null, lacre.number(count)));
    const { good = 0, doubt = 0, bad = 0 } = found.lights;
    return [
      el("p", { class: "lead" }, t("lead", { count: lacre.number(found.registered) })),
      lacre.meters.search(t("search"), (q) => go({ ...query, q })),
      el("div", { class: "choices", role: "group", "aria-label": lacre.meters.stateTitle() },
        choice("", good + doubt + bad), choice("good", good), choice("doubt", doubt), choice("bad", bad)),
      el("section", { class: "card" }, lacre.table({
        caption: t("caption", { count: lacre.number(found.found), ago: lacre.ago(found.as_of) }), rows: found.meters,
          empty: t("nothing"),
        columns: [
          { title: t("meter"), cell: (row) => lacre.meters.link(row.meter), sort: (row) => row.meter },
          { title: lacre.meters.stateTitle(), cell: (row) => lacre.meters.state(row),
            sort: (row) => row.light + row.standing },
          { title: t("place"), cell: (row) => el("span", null, lacre.meters.place(row.site, row.hidden)),
            sort: (row) => row.site?.name || "" },
          { title: t("measures"), cell: (row) => lacre.instrument(row.instrument),
            sort: (row) => lacre.instrument(row.instrument) },
          { title: t("verified"), cell: (row) => row.verified_until ? el("span", { class: "whole" },
            lacre.limit(row.verified_until)) : t("never"),
            sort: (row) => row.verified_until || "" },
          { title: t("seen"), cell: (row) => row.alive ? lacre.ago(row.alive) : t("never"), sort: (row) => row.alive ||
            "" },
        ],
      }), lacre.meters.pager(found.page, found.pages, (page) => go({ ...query, page: String(page) }))),
    ];
  };

  lacre.page({
    name: "meters", title: () => meter ? meter.meter : t("title"), draw: () => {
      const id = asked().get("id");
      const back = id && el("p", { class: "back screen" },
        el("a", { href: lacre.root + "meters/" }, "← " + t("back")));
      if (failure) {
        return [back, el("h1", null, id ? lacre.said(id) : t("title")),
          el("p", { role: "alert", class: "card" }, failure.message)];
      }
      if (meter) {
        return [back, ...lacre.meterPage(meter)];
      }
      return [back, el("h1", null, id ? lacre.said(id) : t("title")),
        ...(list ? drawList(list) : [el("p", { class: "quiet" }, t("loading"))])];
    },
  });
  addEventListener("popstate", ask);
  ask();
})();
