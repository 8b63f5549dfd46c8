"use strict";
// The page that checks a measurement, given a file or a notice code, or the bill in a bill file.

(() => {
  const { el, checkWords: t, result, verifier } = lacre;
  const mostBytes = 64 << 20; // limit for the files of one check; a case file has at most half of this

  /** @typedef {{name: string, content: Uint8Array}} Given a file from the reader */

  /** @type {{busy: "" | "loading" | "fetching" | "checking", failure: string, name: string,
   *   content?: Uint8Array, beside: Beside, source: Source, answer?: Answer,
   *   module?: Uint8Array, moduleProblem?: ModuleDownload["problem"]}} */
  let now = { busy: "", failure: "", name: "", beside: {}, source: "file" };
  /**
   * The reader's own trust bundle.
   * @type {Uint8Array | null}
   */
  let own = null;
  /**
   * The network's trust bundle, from this server or embedded in the page.
   * @type {Promise<Uint8Array | null>}
   */
  const network = verifier.trust ? Promise.resolve(verifier.trust) : lacre.fetch("/api/trust")
    .then((answer) => answer.arrayBuffer()).then((bytes) => new Uint8Array(bytes), () => null);
  let code = "";
  /**
   * The retirements file, which applies to every later check.
   * @type {Given | undefined}
   */
  let retirements;
  /**
   * The reader's file of authorities. It has a separate control, so that a file that merely came with the evidence
   * is never trusted.
   * @type {{state: "None" | "Loading" | "Used" | "Invalid" | "Failed", name?: string, problem?: string}}
   */
  let authorities = { state: "None" };
  let stampsOpen = false;
  /**
   * The downloaded modules that the verifier has accepted, by digest.
   * @type {Map<string, Uint8Array>}
   */
  const modules = new Map();

  // the digest of the single-file page, once the server has returned it
  const sum = el("code");
  if (lacre.root) {
    lacre.fetch("/check.html.sha256").then((answer) => answer.text()).then((line) => {
      sum.textContent = line.split(" ")[0];
    }, () => {});
  }

  // The element is never replaced, so that screen readers announce its changes.
  const spoken = el("p", { class: "spoken", role: "status" });

  const downloaded = el("progress", { max: "100", "aria-hidden": "true" });
  verifier.listener.progress = (percent) => downloaded.setAttribute("value", String(percent));

  /** @param {Answer} a */
  const headline = (a) => a.kind === "bill" ? lacre.bill.headline(a) : result.headline(a);

  /** Reports whether the page shows the result of a verification. */
  const hasVerdict = () => Boolean(now.answer?.report || now.answer?.billOutcome);

  /** @param {Partial<typeof now>} change */
  const show = (change) => {
    now = { ...now, ...change };
    lacre.redraw();
    const said = now.busy ? t(now.busy) : now.failure || (now.answer ? headline(now.answer) : "");
    spoken.lang = lacre.language; // the text stays if the reader changes the language
    setTimeout(() => { spoken.textContent = said; });
    if (now.answer || now.failure) {
      document.querySelector("h2")?.focus({ preventScroll: true });
      scrollTo(0, 0);
    }
  };

  /**
   * Returns the server's proof of how today's ledger begins, with today's statements about the measurement. It is
   * empty if the server does not respond.
   * @param {Answer} a
   */
  const fetchCurrent = (a) => lacre.fetch("/api/current", { sizes: a.sizes, code: a.code })
    .then((answer) => answer.arrayBuffer())
    .then((bytes) => new Uint8Array(bytes), () => new Uint8Array());

  /**
   * Returns a module, and downloads it unless an earlier check has done so.
   * @param {string} digest
   * @returns {Promise<ModuleDownload>}
   */
  const findModule = async (digest) =>
    modules.has(digest) ? { module: modules.get(digest) } : lacre.fetchModule(digest);

  /**
   * @param {string} name
   * @param {Uint8Array} content
   * @param {Beside} beside
   * @param {Source} [source]
   * @param {boolean} [mayDownload] whether the server may learn which module the measurement needs
   * @returns {Promise<void>}
   */
  const judge = async (name, content, beside, source = "file", mayDownload = source !== "file") => {
    show({ busy: "loading", failure: "", answer: undefined, name, content, beside, source, moduleProblem: undefined });
    try {
      const trusted = own || await network;
      const chosen = authorities;
      const all = { ...beside, retirements: retirements?.content, timeStamps: chosen.state === "Used" };
      let answer = await verifier.judge(name, content, trusted, all);
      const needed = answer.neededModule;
      /** @type {ModuleDownload["problem"]} */
      let moduleProblem;
      if (needed && (mayDownload || modules.has(needed))) {
        show({ busy: "checking" });
        const { module, problem } = await findModule(needed);
        const recomputed = module && await verifier.judge(name, content, trusted, { ...all, module });
        if (module && recomputed?.usedModule) {
          modules.set(needed, module);
          all.module = module;
          answer = recomputed;
        } else {
          moduleProblem = problem || "moduleFailed";
        }
      }
      if (source !== "file" && answer.sizes && now.content === content) {
        show({ busy: "checking" });
        const current = await fetchCurrent(answer);
        answer = await verifier.judge(name, content, trusted, { ...all, current });
      }
      if (chosen !== authorities) { // they changed during the check
        return judge(name, content, beside, source, mayDownload);
      }
      if (answer.kind === "trust" && answer.trust) {
        own = content;
      }
      if (now.content !== content) { // the reader has since chosen another file
        return;
      }
      show({ busy: "", answer, moduleProblem, module: answer.usedModule ? all.module : undefined });
    } catch (error) {
      show({ busy: "", failure: t(error instanceof lacre.DownloadError ? "noDownload" : "noEngine") });
    }
  };

  /**
   * Reports whether a file is a charging record. If it is, and the page has a server, it opens the page for those.
   * @param {Uint8Array} content
   */
  const forwardCharging = (content) => {
    const text = new TextDecoder(content[0] === 0xff ? "utf-16" : "utf-8").decode(content.subarray(0, 5 << 20));
    if (/c2sp\.org|^lacre|^PK\x03\x04/.test(text) ||
      !/OCMF\||T0NNRn|4f434d467c|signed_?(meter)?_?data|AP;\d;\d;/i.test(text)) {
      return false;
    }
    show({ busy: "", answer: undefined, failure: t("charging") });
    if (lacre.root) {
      try {
        sessionStorage.setItem("charging", text); // that page removes it at once
      } catch {
        // the driver adds the file again
      }
      location.href = lacre.root + "charging/";
    }
    return true;
  };

  /** Repeats the last check, if its result is shown. */
  const refresh = () => now.content && hasVerdict() ?
    judge(now.name, now.content, now.beside, now.source) : lacre.redraw();

  /**
   * Returns the purpose of a file. "main" is anything that does not merely accompany another file.
   * @param {Given} file
   */
  const role = ({ name, content }) => {
    const start = new TextDecoder().decode(content.subarray(0, 256)).trimStart();
    if (start.startsWith("\0asm")) {
      return "module";
    }
    const header = /^lacre\/(register|table|renewal|retirements)(?:-proof)?\/v1\s/.exec(start);
    if (!header && (/\.(pem|crt|cer|der)$/i.test(name) || start.startsWith("-----BEGIN CERTIFICATE"))) {
      return "authorities";
    }
    return (header || /\.(standing|register|table|renewal)$/.exec(name))?.[1] || "main";
  };

  /** @param {Given} file */
  const isTrustBundle = ({ content }) =>
    new TextDecoder().decode(content.subarray(0, 256)).replace(/\0/g, "").includes("lacre/trust/");

  /**
   * Checks a file with those that accompany it. A module, or a register, table, renewal or retirements file, alone is
   * added to the file that was checked last. So is the standing file that is named after it.
   * @param {Given[]} files
   */
  const judgeTogether = (files) => {
    // Such a bundle may have arrived with the receipt, so it is not used. Ignoring it would mislead the reader too.
    if (files.length > 1 && files.some(isTrustBundle)) {
      return show({ busy: "", failure: t("trustAlone") });
    }
    /** @param {string} wanted */
    const find = (wanted) => files.find((file) => role(file) === wanted);
    const companions = files.filter((file) =>
      ["standing", "register", "table", "renewal", "module"].includes(role(file)));
    const standing = find("standing");
    const standsAlone = standing?.name !== now.name + ".standing";
    // An unpacked case file also has a report and a README.
    const main = files.find(({ name }) => name === "bundle") || find("main") || standsAlone && standing;
    /** @type {Beside} */
    const beside = Object.fromEntries(companions.filter((file) => file !== main)
      .map((file) => [role(file), file.content]));
    retirements = find("retirements") || retirements;
    stampsOpen = stampsOpen || Boolean(find("retirements") || find("authorities"));
    if (main) {
      return forwardCharging(main.content) ? undefined : judge(main.name, main.content, beside);
    }
    if (now.content) {
      return judge(now.name, now.content, { ...now.beside, ...beside }, now.source);
    }
    return companions.length > 0 ? judge(files[0].name, files[0].content, {}) : show({ busy: "" });
  };

  /** @param {File} [file] the authorities to trust; none if it is absent */
  const trustAuthorities = async (file) => {
    authorities = { state: file ? "Loading" : "None", name: file?.name };
    if (file) {
      lacre.redraw();
      try {
        const problem = await verifier.setAuthorities(new Uint8Array(await file.slice(0, mostBytes).arrayBuffer()));
        authorities = { state: problem ? "Invalid" : "Used", name: file.name, problem };
      } catch {
        authorities = { state: "Failed", name: file.name };
      }
    }
    await refresh();
    if (!now.answer?.existed) {
      document.getElementById("authorities-state")?.focus();
    }
  };

  /** @param {FileList | undefined} list */
  const take = async (list) => {
    const files = Array.from(list || []);
    if (files.reduce((sum, file) => sum + file.size, 0) > mostBytes) {
      show({ busy: "", answer: undefined, failure: t("tooLarge") });
    } else if (files.length > 0) {
      show({ busy: "checking", failure: "", answer: undefined });
      await Promise.all(files.map(async (file) =>
        ({ name: file.name, content: new Uint8Array(await file.arrayBuffer()) })))
        .then(judgeTogether, () => show({ busy: "", failure: t("cannotRead") }));
    }
  };

  /**
   * Returns the notice code in a link, in which a scanner may have escaped any character, even repeatedly. The command
   * line does the same.
   * @param {string} link
   */
  const codeIn = (link) => {
    try {
      link = decodeURIComponent(link.replace(/%(25)+/g, "%"));
    } catch {
      // the server refuses the text if it is not a code
    }
    return link.replace(/^[^]*#(code=)?|[&?][^]*/g, "").trim();
  };

  const fetchCode = async () => {
    code = codeIn(code);
    show({ busy: "fetching", failure: "", answer: undefined });
    try {
      // The code goes in the request body, because URLs appear in access logs.
      const files = await (await lacre.fetch("/api/bundle", { code, register: true })).json().catch(() => {
        throw new lacre.Refusal(lacre.sharedWords("unreachable"), "", ""); // the connection broke meanwhile
      });
      const beside = {
        register: files.register && verifier.bytes(files.register),
        table: files.table && verifier.bytes(files.table),
      };
      await judge(code.replace(/[^\w.-]+/g, "-") + ".bundle", verifier.bytes(files.bundle), beside, "code");
    } catch (error) {
      const refusal = /** @type {InstanceType<typeof lacre.Refusal>} */ (error);
      const wrong = ["MALFORMED", "NOT_FOUND", "UNKNOWN_METER", "PERMISSION_DENIED"].includes(refusal.reason);
      show({ busy: "", failure: wrong ? t("wrongCode") : refusal.message });
    }
  };

  /** Reads the code from the URL's fragment, which browsers do not send to the server. */
  const fromAddress = () => {
    const given = codeIn(location.hash);
    if (given && given !== "main") {
      code = given;
      fetchCode();
    }
  };

  /** @param {DragEvent} event */
  const over = (event) => {
    event.preventDefault();
    document.querySelector(".drop")?.classList.toggle("over", event.type === "dragover");
    if (event.type === "drop") {
      take(event.dataTransfer?.files);
    }
  };
  for (const name of /** @type {const} */ (["dragover", "dragleave", "drop"])) {
    document.addEventListener(name, over); // anywhere on the page, or the browser would open the file
  }

  /** Returns the state of the reader's authorities, and why they do not date the record. */
  const authoritiesState = () => el("p",
    { id: "authorities-state", tabindex: "-1", "data-state": authorities.state },
    t(`authorities${authorities.state}`, { name: authorities.name || "" }),
    authorities.problem && [" ", t("technical"), el("span", { lang: "en" }, lacre.said(authorities.problem))],
    authorities.state === "Used" && hasVerdict() && !now.answer?.existed && " " + t("noStamp"));

  const stamps = () => el("details",
    { class: "stamps", open: stampsOpen, toggle: (event) => { stampsOpen = event.target.open; } },
    el("summary", null, t("stamps")), el("p", { class: "quiet" }, t("stampsWhy")), authoritiesState(),
    authorities.state === "Loading" ? downloaded : el("p", { class: "actions" },
      el("label", null,
        el("input", { type: "file", id: "authorities", change: (event) => trustAuthorities(event.target.files[0]) }),
        el("span", { class: "button second" }, t("chooseAuthorities"))),
      authorities.state === "Used" && el("button",
        { class: "button second", type: "button", id: "distrust", click: () => trustAuthorities() }, t("distrust"))),
    el("p", { class: "quiet" },
      retirements ? t("retirementsGiven", { name: retirements.name }) : t("retirementsHint")));

  /** Reports whether the reader's code is being checked, or has given a result. */
  const codeTaken = () => now.busy === "fetching" || now.source === "code" && !now.failure;

  const ask = () => el("section", { class: "card ask screen" },
    lacre.root && el("form", {
      class: "field", submit: (event) => {
        event.preventDefault();
        fetchCode();
      },
    },
    el("label", null, t(codeTaken() ? "anotherCode" : "code"), el("input", {
      name: "code", required: true, autocomplete: "off", autocapitalize: "off", spellcheck: "false",
      value: code, placeholder: "meter-12/4711/7K3M…", input: (event) => { code = event.target.value.trim(); },
    })),
    el("button", { class: "button" }, t("get"))),
    el("div", { class: "drop" }, el("p", null, t(lacre.root ? "drop" : "dropAlone")),
      el("label", null, el("input", { type: "file", multiple: true, change: (event) => take(event.target.files) }),
        el("span", { class: "button second" }, t("choose"))),
      el("p", { class: "quiet" }, t("stays"))),
    stamps());

  /**
   * Returns a button that saves one of the files that were checked, or null if there is no such file.
   * @param {string} label
   * @param {string} name
   * @param {Uint8Array | undefined} content
   */
  const save = (label, name, content) => content ? el("button", {
    class: "button second", type: "button", click: () => {
      const address = URL.createObjectURL(new Blob([/** @type {any} */ (content)]));
      el("a", { href: address, download: name }).click();
      setTimeout(() => URL.revokeObjectURL(address), 10000);
    },
  }, label) : null;

  /** Returns how the names of the checked file's companions begin. */
  const stem = () => now.name.replace(/\.standing$/, "");

  /** @param {Answer} a */
  const court = (a) => {
    const sum = Array.from(atob(a.sha256 || ""),
      (letter) => letter.charCodeAt(0).toString(16).padStart(2, "0")).join("");
    const safe = (name = "") => /^[\w.-]+$/.test(name) ? name : "FILE"; // to use unquoted in a shell
    return el("section", { class: "card" }, el("h2", null, t("court")),
      el("dl", { class: "facts" },
        result.fact(t("file"), lacre.said(now.name)),
        result.fact(t("digest"), el("code", null, sum)),
        a.trust && result.fact(t("trust") + (own ? ` (${t("ownTrust")})` : ""), el("code", null, a.trust.digest)),
        a.summary && result.fact(t("record"), t("recordText", result.facts(a))),
        result.fact(t("repeat"), el("code", null, `lacre receipt verify ${safe(now.name)} --trust trust`,
          a.trust && ` --pin ${a.trust.digest}`, now.source !== "file" && " --today",
          now.module && " --module module.wasm",
          authorities.state === "Used" && ` --authorities ${safe(authorities.name)}`,
          retirements && ` --retirements ${safe(retirements.name)}`))),
      el("p", { class: "quiet" }, t("trustHint")),
      el("p", { class: "actions screen" },
        el("button", { class: "button", type: "button", click: () => print() }, t("print")),
        save(t("save"), now.name, now.content),
        save(t("saveRegister"), stem() + ".register", now.beside.register),
        save(t("saveTable"), stem() + ".table", now.beside.table),
        save(t("saveModule"), "module.wasm", now.module)),
      now.beside.register && !a.case && !a.unused && a.summary?.standing?.whole ?
        el("p", { class: "quiet" }, t("keepTogether"), now.beside.table && " " + t("keepTable")) : null);
  };

  /**
   * Offers to compare a local file with today's ledger, or to repeat a comparison that failed. Nothing is sent before
   * the reader clicks.
   * @param {Answer} a
   */
  const compare = (a) => {
    const first = now.source === "file";
    if (!lacre.root || !(first ? a.sizes : lacre.assessment.incomplete(a.assessment))) {
      return null;
    }
    return el("section", { class: "card screen" }, first && el("p", null, t("compareWhy")), el("button", {
      class: "button second", type: "button", id: "compare",
      click: () => now.content && judge(now.name, now.content, now.beside, first ? "compared" : now.source),
    }, t(first ? "compare" : "retry")));
  };

  /**
   * Offers to settle an unconfirmed bill with today's ledger. No other bill gets the offer, because the comparison
   * brings no newer statements.
   * @param {Answer} a
   */
  const confirmBill = (a) => lacre.root && a.billOutcome === "unconfirmed" && a.sizes &&
    el("section", { class: "card screen" },
      el("p", null, now.source === "file" ? lacre.billWords("compareWhy") : t("unconfirmedWhy")),
      el("button", {
        class: "button second", type: "button", id: "compare",
        click: () => now.content && judge(now.name, now.content, now.beside, "compared"),
      }, t("compare")));

  /**
   * Explains why a bundle was not recomputed, and offers to download its module. For a local file, nothing is sent
   * before the reader clicks.
   * @param {Answer} a
   */
  const offerModule = (a) => {
    if (!a.neededModule) {
      return null;
    }
    const problem = now.moduleProblem;
    return el("section", { class: "card screen", id: "module" },
      el("p", null, t(problem || (lacre.root ? "moduleWhy" : "moduleOffline"))),
      lacre.root && problem !== "moduleWithheld" && el("button", {
        class: "button second", type: "button", id: "fetch-module",
        click: () => now.content && judge(now.name, now.content, now.beside, now.source, true),
      }, t(problem ? "retry" : "fetchModule")));
  };

  const shown = () => {
    if (now.busy) {
      return [el("section", { class: "card working" }, t(now.busy), now.busy === "loading" && downloaded)];
    }
    if (now.failure) {
      const end = now.failure.indexOf(". ") + 1; // the first sentence is the problem, the rest the remedy
      return [el("section", { class: "card verdict doubt" },
        el("h2", { tabindex: "-1" }, end ? now.failure.slice(0, end - 1) : now.failure),
        end > 0 && el("p", { class: "why" }, now.failure.slice(end + 1)),
        now.failure === t("noDownload") && el("button", {
          class: "button", type: "button",
          click: () => now.content && judge(now.name, now.content, now.beside, now.source),
        }, t("retry")))];
    }
    const a = now.answer;
    if (!a) {
      return [];
    }
    const card = result.card(a, now.source, a.case ? "bundle" : stem());
    if (a.case && Object.keys(now.beside).some((kind) => kind !== "module")) {
      card.append(el("p", { class: "quiet" }, t("besideCase")));
    }
    return [card, compare(a), offerModule(a), ...result.details(a), a.report ? court(a) : null];
  };

  /** Puts a result before the form, so that it is on the first screen of a phone. */
  const content = () => {
    const a = now.answer;
    if (a?.kind === "bill") {
      return [lacre.bill.card(a), confirmBill(a), ...lacre.bill.details(a), ask(), a.billOutcome && court(a)];
    }
    const [first, comparison, download, ...rest] = shown();
    return first ? [first, comparison, download, ask(), ...rest] : [el("p", { class: "lead" }, t("lead")), ask()];
  };

  lacre.page({
    name: "check", title: () => t("title"), draw: () => [
      el("h1", { class: Boolean(now.answer) && "spoken" }, t("title")), spoken, ...content(),
      lacre.root && el("p", { class: "quiet screen" },
        el("a", { href: lacre.root + "check.html", download: "check.html" }, t("offline")),
        " (", t("offlineText"), "). ", t("offlineSum"), " ", sum),
    ],
  });
  addEventListener("hashchange", fromAddress);
  fromAddress();
})();
