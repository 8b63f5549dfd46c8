"use strict";
// The frame of every page: the header with navigation and language switch, and the footer.

var lacre = lacre || {};

/** The pages that the header links to, by folder name. */
lacre.pages = /** @type {const} */ (["check", "meters", "sites", "statistics", "ledger"]);

/**
 * Renders a page. draw returns the content in the reader's language. It is called again by lacre.redraw and when the
 * language changes, so it must read its data from the page's variables.
 * @param {{name: string, title: () => string, draw: () => (Child | Child[])}} page its name is its folder
 */
lacre.page = ({ name, title, draw }) => {
  const { el, sharedWords: t } = lacre;
  const main = el("main", { id: "main", tabindex: "-1" });
  const head = el("header"), foot = el("footer");
  const outdated = el("div", { id: "outdated", "aria-live": "polite" });
  lacre.drawDate = () => outdated.replaceChildren(
    ...(lacre.oldDate ? [el("p", null, t("outdated", { time: lacre.time(lacre.oldDate) }))] : []));
  lacre.redraw = () => {
    lacre.drawDate();
    document.documentElement.lang = lacre.language;
    document.title = title() + " · Lacre";
    head.replaceChildren(
      el("a", { class: "skip", href: "#main" }, t("skip")),
      lacre.root ? el("a", { class: "brand", href: lacre.root }, "Lacre") : el("span", { class: "brand" }, "Lacre"),
      lacre.root && el("nav", { "aria-label": t("pages") }, lacre.pages.map((page) =>
        el("a", { href: lacre.root + page + "/", "aria-current": page === name ? "page" : null }, t(page)))),
      lacre.languageSwitch());
    main.replaceChildren(...[draw()].flat().filter((part) => part || part === 0).map((part) =>
      part instanceof Node ? part : String(part)));
    foot.replaceChildren(el("p", null, t(lacre.root ? "foot" : "footAlone")));
  };
  lacre.redraw();
  document.body.replaceChildren(head, outdated, main, foot);
};

/** Redraws the page after its data changed. */
lacre.redraw = () => {};

/** The date of the newest answer from the ledger if that date is old, and otherwise "". */
lacre.oldDate = "";

/** Shows or removes the warning about lacre.oldDate. */
lacre.drawDate = () => {};

/**
 * Warns if an answer describes the ledger as it was long before the server sent it. The limit is the minute for which
 * a certificate is recent, and the minute for which the server may keep an answer.
 * @param {Headers} headers
 */
lacre.noteDate = (headers) => {
  const asOf = headers.get("Lacre-As-Of");
  if (!asOf) {
    return;
  }
  const sent = Date.parse(headers.get("Date") || "") || Date.now();
  lacre.oldDate = sent - Date.parse(asOf) > 2 * 60 * 1000 ? asOf : "";
  lacre.drawDate();
};

/** @returns {HTMLElement} */
lacre.languageSwitch = () => {
  const { el } = lacre;
  const choices = Object.entries(lacre.languages).map(([language, name]) =>
    el("option", { value: language, lang: language, selected: language === lacre.language }, name));
  return el("select", {
    "aria-label": lacre.sharedWords("language"), change: (event) => {
      lacre.language = event.target.value;
      try {
        localStorage.setItem("lang", lacre.language);
        const address = new URL(location.href);
        address.searchParams.delete("lang"); // the parameter would override the choice on reload
        history.replaceState(null, "", address);
      } catch {
        // without storage, the choice lasts only for this page
      }
      lacre.redraw();
    },
  }, choices);
};
