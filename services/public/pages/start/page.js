"use strict";
// The start page: the field for a notice code, a short explanation, and links to the other pages.

(() => {
  const { el, sharedWords, startWords: t } = lacre;
  /** @typedef {{verdict: string, replicas: {state: string}[]}} Agreement */
  /** @type {Agreement | undefined} whether all show the same ledger; undefined until the server responds */
  let agreement;

  /** @param {Agreement} answer */
  const describe = (answer) => {
    if (answer.verdict === "different") {
      return t("ledgerElse");
    }
    if (answer.verdict === "unknown") {
      return t("ledgerUnknown");
    }
    return answer.replicas.every((replica) => replica.state === "same") ? t("ledgerSame") : t("ledgerMost");
  };

  // The code is passed in the URL's fragment, which browsers do not send to the server.
  /** @param {SubmitEvent} event */
  const check = (event) => {
    event.preventDefault();
    const code = new FormData(/** @type {HTMLFormElement} */ (event.target)).get("code");
    location.href = lacre.root + "check/#" + encodeURIComponent(String(code).trim());
  };

  /** @param {string} title @param {string} text */
  const step = (title, text) => el("li", null, el("h3", null, title), el("p", null, text));

  /** @param {typeof lacre.pages[number]} page @param {Child[]} text */
  const link = (page, ...text) => el("a", { class: "card", href: page + "/" },
    el("h3", null, sharedWords(page)), el("p", null, text));

  /** Reports whether all of the network's instruments are known to be other manufacturers'. */
  const onlyOthers = () => {
    const builtIn = Object.values(lacre.instruments || {});
    return builtIn.length > 0 && !builtIn.includes(true);
  };

  lacre.page({
    name: "", title: () => t("title"), draw: () => [
      el("h1", null, t("title")),
      el("p", { class: "lead" }, t("lead")),
      el("section", { class: "card" },
        el("form", { class: "field", submit: check },
          el("label", null, t("code"), el("input", {
            name: "code", required: true, autocomplete: "off", autocapitalize: "off", spellcheck: "false",
            "aria-describedby": "hint",
          })),
          el("button", { class: "button" }, t("check"))),
        el("p", { class: "quiet", id: "hint" }, t("codeHint")),
        el("p", null, t("file"), el("a", { href: "check/" }, t("fileLink"))),
        el("p", { id: "charged", hidden: onlyOthers() },
          t("charged"), el("a", { href: "charging/" }, t("chargedLink")))),
      el("h2", null, t("steps")),
      el("ol", { class: "steps" }, step(t("stepMeter"), t("stepMeterText")),
        step(t("stepCompute"), t("stepComputeText")), step(t("stepKeep"), t("stepKeepText"))),
      el("h2", null, t("more")),
      el("div", { class: "cards links" }, link("meters", t("metersText")), link("sites", t("sitesText")),
        link("statistics", t("statisticsText")), link("ledger", t("ledgerText"), agreement && " ",
          agreement && el("strong", null, describe(agreement)))),
    ],
  });

  // Do not redraw while the visitor is filling in the form.
  lacre.loadInstruments().then(() => document.getElementById("charged")?.toggleAttribute("hidden", onlyOthers()));
  lacre.get("/api/ledger").then((answer) => {
    agreement = answer;
    if (!document.activeElement || document.activeElement === document.body) {
      lacre.redraw();
    }
  }, () => {});
})();
