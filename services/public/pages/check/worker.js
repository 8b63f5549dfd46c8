"use strict";
// Runs the verifier, a Go program, in a worker so that the page stays responsive. Go's wasm_exec.js precedes this
// script. The first message carries the program's bytes, and each later message a file to check or a file of
// authorities. The first file of authorities comes with a second program, which verifies time stamps.

(() => {
  /** @type {any} */
  const scope = globalThis;
  /** @type {Promise<void> | undefined} */
  let ready;
  /** @type {Function} the first program's lacreVerify; the second program defines that name too */
  let verify;

  /** @param {ArrayBuffer} program */
  const start = async (program) => {
    const go = new scope.Go();
    const { instance } = await WebAssembly.instantiate(program, go.importObject);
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
        verify = scope.lacreVerify;
        scope.postMessage({ ready: true });
        return;
      }
      await ready;
      if (data.second) {
        await start(data.second);
      }
      const answer = data.authorities ? JSON.stringify(scope.lacreAuthorities(data.authorities)) :
        verify(data.name, data.content, data.trust, data.standing, data.register, data.key, data.current, data);
      scope.postMessage(answer === undefined ?
        { id: data.id, failure: "the verifier ended" } : { id: data.id, answer });
    } catch (error) {
      scope.postMessage({ id: data.id, failure: String(error) });
    }
  };
})();
