"use strict";
// Wraps the verifier in a function. Loading starts immediately. A file to check is passed only to this page's worker.

var lacre = lacre || {};

/** @typedef {{standing?: Uint8Array, register?: Uint8Array, key?: Uint8Array, current?: Uint8Array,
 *   table?: Uint8Array, renewal?: Uint8Array, retirements?: Uint8Array, module?: Uint8Array,
 *   timeStamps?: boolean}} Beside what accompanies a file */
/** @typedef {{text: string, unit: string}} Quantity */
/** @typedef {{Measured: string, Uncertainty: string, Considered: string}} Figure core/receipt; each has its unit */
/** @typedef {Record<string, string>} Texts in each language */
/** @typedef {{name?: string, unit?: string, text: string}} Value */
/** @typedef {{name: string, verdict: "verified" | "refuted" | "undecidable", detail: string,
 *   optional?: boolean}} Step */
/**
 * @typedef {object} Answer what services/public/page/answer says of a file
 * @property {"receipt" | "bundle" | "bill" | "trust" | "unknown"} kind
 * @property {string} [sha256] in base64
 * @property {number} bytes
 * @property {string} [why]
 * @property {string} [unused]
 * @property {string[]} [ignored]
 * @property {boolean} [case] the file is a ZIP archive
 * @property {{by: string, authority: string, expires: string}} [existed]
 * @property {number[]} [sizes] of the trees that can be compared with today's ledger
 * @property {string} [code] the notice code, which that comparison sends
 * @property {string} [neededModule] the digest of the module that is missing to recompute the result
 * @property {boolean} [usedModule] Beside.module is the module that the record names
 * @property {{verdict: Step["verdict"], conclusion: string, steps: Step[]}} [report]
 * @property {any} [summary] core/receipt, Summary
 * @property {Assessment} [assessment]
 * @property {Figure} [shown] the value that the assessment shows
 * @property {Figure} [replaced] the certified value, if a correction replaced it
 * @property {{begun: string, ended: string, register?: string}} [session]
 * @property {{from: string, until: string}} [intervals]
 * @property {string} [instrument]
 * @property {Objection[]} [against]
 * @property {{signed: number, all: number, names: string[], organisations: boolean}} [certifiers]
 * @property {boolean} [development]
 * @property {{origin: string, digest: string}} [trust]
 * @property {Signals} [signals]
 * @property {BillOutcome} [billOutcome] absent if the bill file cannot be read
 * @property {boolean} [onlyZone] the bill is unconfirmed only because the time zone data differ
 * @property {boolean} [beyondEpoch] retired keys validly signed the bill file beyond their epoch
 * @property {Bill} [bill] absent if the bill file is forged or uncheckable
 */
/**
 * @typedef {object} Signals
 * @property {number} rateHz
 * @property {string} [text] what is shown instead of a drawing
 * @property {number} samples
 * @property {[number, number][][] | null} channels
 * @property {Texts} [title]
 * @property {Texts[]} [names] of the channels
 * @property {number} [until]
 * @property {{channel: number, at: number, level: number, says: Texts}[]} [marks]
 * @property {{says: Texts, quantities: Record<string, Quantity>}[]} [byHand]
 */

lacre.verifier = (() => {
  /** @type {Map<number, {resolve: (answer: any) => void, reject: (error: Error) => void}>} */
  const waiting = new Map();
  let last = 0;

  /**
   * Returns embedded content of the single-file page.
   * @param {string} id
   */
  const inside = (id) => document.getElementById(id)?.textContent?.trim() || "";

  /** @param {string} text */
  const bytes = (text) => Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0));

  const code = inside("worker"), trust = inside("trust");

  /** The page sets this to follow the download. */
  const listener = { progress: (/** @type {number} */ _percent) => {} };

  /**
   * Returns a function that loads a program, from the single-file page or from the server.
   * @param {string} id
   * @param {string} address
   */
  const loader = (id, address) => code ? () => lacre.gunzip([/** @type {any} */ (bytes(inside(id)))]) :
    lacre.download(address, (percent) => listener.progress(percent));
  const program = loader("verifier", "verifier.wasm");

  /**
   * The worker's script with Go's support code. It is fetched here so that a failed request is a DownloadError.
   * @returns {Promise<any[]>}
   */
  const script = () => code ? Promise.resolve([bytes(code)]) :
    Promise.all(["wasm_exec.js", "worker.js"].map(async (name) => {
      const answer = await fetch(name);
      if (!answer.ok) {
        throw new Error(name);
      }
      return await answer.text() + "\n;\n";
    })).catch(() => {
      throw new lacre.DownloadError("worker.js");
    });

  /** @returns {Promise<Worker>} */
  const start = async () => {
    const source = await script(), compiled = await program();
    const worker = new Worker(URL.createObjectURL(new Blob(source, { type: "text/javascript" })));
    return new Promise((resolve, reject) => {
      worker.addEventListener("message", ({ data }) => {
        if (data.ready) {
          resolve(worker);
        }
        const asked = waiting.get(data.id);
        waiting.delete(data.id);
        if (data.failure) {
          (asked ? asked.reject : reject)(new Error(data.failure));
        } else if (asked) {
          asked.resolve(JSON.parse(data.answer));
        }
      });
      worker.addEventListener("error", () => reject(new Error("the worker does not start")));
      worker.postMessage({ program: compiled }, [compiled]);
    });
  };

  /** @type {Promise<Worker> | undefined} */
  let started;
  /** Starts the verifier, unless it is running or loading. After a failure the next call tries again. */
  const ready = () => started = started || start().catch((error) => {
    started = undefined;
    throw error;
  });
  ready().catch(() => {}); // judge reports the failure

  /**
   * Sends a message to the worker and returns its answer.
   * @param {object} message
   * @returns {Promise<any>}
   */
  const call = async (message) => {
    const worker = await ready();
    return new Promise((resolve, reject) => {
      waiting.set(++last, { resolve, reject });
      worker.postMessage({ id: last, ...message });
    });
  };

  /**
   * Returns a function that starts an additional program in the worker, once. After a failure it tries again.
   * @param {() => Promise<ArrayBuffer>} load
   */
  const onDemand = (load) => {
    /** @type {Promise<unknown> | undefined} */
    let running;
    return () => running = running || load().then((additional) => call({ additional })).catch((error) => {
      running = undefined;
      throw error;
    });
  };
  const startStamps = onDemand(loader("stamps", "../charging/verifier.wasm"));
  const startBills = onDemand(loader("bills", "bill.wasm"));

  /**
   * Checks a file. The first bill file loads the program for bills.
   * @param {string} name
   * @param {Uint8Array} content
   * @param {Uint8Array | null} trusted a trust bundle
   * @param {Beside} beside
   * @returns {Promise<Answer>}
   */
  const judge = async (name, content, trusted, beside) => {
    const message = { name, content, trust: trusted, nowUnixMilli: Date.now(), ...beside };
    const answer = await call(message);
    if (answer.kind !== "bill") {
      return answer;
    }
    await startBills();
    return { ...answer, ...await call({ ...message, isBill: true }) };
  };

  /**
   * Sets the authorities for checks with Beside.timeStamps. The first call loads the program for time stamps.
   * @param {Uint8Array} authorities
   * @returns {Promise<string>} why the file cannot be used, in English; empty if it can
   */
  const setAuthorities = async (authorities) => {
    await startStamps();
    return call({ authorities });
  };
  return { judge, setAuthorities, listener, bytes, trust: trust ? bytes(trust) : null };
})();
