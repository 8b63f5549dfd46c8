"use strict";
// Counter-proofs: published results of running other software on the same recordings (docs/reference/daily.md).

var lacre = lacre || {};

/**
 * Returns the section on counter-proofs, or false if there are none.
 * @returns {HTMLElement | false}
 */
lacre.counterproofs = () => false;

(() => {
  const { el, statisticsWords: t } = lacre;
  /** @typedef {{name: string, version: string, digest: string}} Module */
  /** @typedef {{file: string, publisher?: string, module: Module, time: string, compared: number,
   *   otherwise: number}} Entry */
  /** @typedef {{meter: string, counter: number, kind: string, difference?: string, reason?: string}} Case */
  /** @typedef {{module: Module, recorded: Module[], compared: number, same: number, differ: number, beyond: number,
   *   refused_here: number, refused_there: number, cases: Case[], from?: string, until?: string}} Report */

  /** @type {Entry[]} */
  let list = [];
  /** @type {Record<string, Report | Error>} */
  const opened = {};

  /** @param {Module} module */
  const nameOf = (module) => (module.name + " " + module.version).trim();

  /** @param {string} file */
  const open = async (file) => {
    opened[file] = await lacre.get("/daily/counterproofs/" + encodeURIComponent(file)).catch((error) => error);
    lacre.redraw();
  };

  /** @param {Report} of */
  const details = (of) => {
    /** @type {[string, number][]} */
    const rows = [[t("proofSame"), of.same], [t("proofDiffer"), of.differ], [t("proofBeyond"), of.beyond],
      [t("proofRefusedHere"), of.refused_here], [t("proofRefusedThere"), of.refused_there]];
    return [lacre.table({
      caption: t("proofRecorded") + " " + of.recorded.map(nameOf).join(", "),
      rows, columns: [
        { title: t("proofResult"), cell: (row) => row[0] },
        { title: t("count"), cell: (row) => lacre.number(row[1]), number: true },
        { title: t("share"), number: true,
          cell: (row) => lacre.number(String(100 * row[1] / Math.max(1, of.compared)), 2) + " %" },
      ],
    }), of.cases.length > 0 && lacre.table({
      caption: t("proofCases"), rows: of.cases.slice(0, 20), columns: [
        { title: t("meter"), cell: (/** @type {Case} */ row) => lacre.said(row.meter),
          sort: (/** @type {Case} */ row) => row.meter },
        { title: t("proofNumber"), cell: (row) => lacre.number(row.counter),
          sort: (row) => row.counter, number: true },
        { title: t("proofResult"), cell: (row) => row.kind === "value" ? lacre.said(row.difference || "") :
          el("span", null, t(row.kind === "refused here" ? "proofRefusedHere" : "proofRefusedThere"), ": ",
            lacre.refusalText(row.reason || "", lacre.builtIn(of.recorded[0]?.name))) },
      ],
    })];
  };

  /** @param {Entry} one */
  const short = (one) => el("summary", null,
    lacre.said(nameOf(one.module)), one.publisher && " · ", one.publisher && lacre.said(one.publisher), " · ",
    t("proofShort", { otherwise: lacre.number(one.otherwise), compared: lacre.number(one.compared) }), " · ",
    lacre.time(one.time, { day: true }));

  lacre.counterproofs = () => list.length > 0 && el("section", { class: "card", id: "counterproofs" },
    el("h2", null, t("proofs")), el("p", null, t("proofsText")), list.map((one) => {
      const found = opened[one.file];
      return el("details", {
        open: Boolean(found), toggle: (event) => {
          if (event.target.open && !opened[one.file]) {
            open(one.file);
          }
        },
      }, short(one),
        found instanceof Error ? el("p", { role: "alert" }, found.message) : found && details(found));
    }), el("p", { class: "quiet" }, t("proofsMean")));

  lacre.get("/daily/counterproofs/index.json").then((answer) => { list = answer.reports; lacre.redraw(); }, () => {});
})();
