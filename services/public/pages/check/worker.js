"use strict";
// Runs the verifier, a Go program, beside the page, so that the page stays quick. The first message brings the
// program: its address, or its bytes. Each further one is a file to judge.

(() => {
  /** @type {any} */
  const scope = globalThis;
  if (!scope.Go) {
    scope.importScripts("wasm_exec.js");
  }
  /** @type {Promise<void> | undefined} */
  let ready;

  /** @param {string | ArrayBuffer} program */
  const start = async (program) => {
    const go = new scope.Go();
    const { instance } = typeof program === "string" ?
      await WebAssembly.instantiateStreaming(fetch(program), go.importObject) :
      await WebAssembly.instantiate(program, go.importObject);
    await new Promise((resolve) => {
      scope.lacreReady = resolve;
      go.run(instance);
    });
  };

  scope.onmessage = async (/** @type {MessageEvent} */ { data }) => {
    try {
      if (data.program) {
        ready = start(data.program);
        await ready;
        scope.postMessage({ ready: true });
        return;
      }
      await ready;
      const answer = scope.lacreVerify(data.name, data.content, data.trust, data.standing, data.register);
      scope.postMessage(answer === undefined ?
        { id: data.id, failure: "the verifier ended" } : { id: data.id, answer });
    } catch (error) {
      scope.postMessage({ id: data.id, failure: String(error) });
    }
  };
})();
