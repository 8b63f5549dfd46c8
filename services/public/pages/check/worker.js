"use strict";
// Runs the verifier, a Go program, in a worker so that the page stays responsive. Go's wasm_exec.js precedes this
// script. The first message carries the program's bytes, and each later message a file to check or a file of
// authorities, or an additional program: the one for time stamps or the one for bills.

(() => {
  /** @type {any} */
  const scope = globalThis;
  /** @type {Promise<void> | undefined} */
  let ready;
  /** @type {Function} the first program's lacreVerify; the one for time stamps defines that name too */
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

  /**
   * Returns the answer to a message in JSON, or undefined if the program has ended.
   * @param {any} data
   * @returns {Promise<string | undefined>}
   */
  const respond = async (data) => {
    if (data.additional) {
      await start(data.additional);
      return "null";
    }
    if (data.authorities) {
      return JSON.stringify(scope.lacreAuthorities(data.authorities));
    }
    if (data.isBill) {
      return scope.lacreVerifyBill(data);
    }
    return verify(data.name, data.content, data.trust, data.standing, data.register, data.key, data.current, data);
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
      const answer = await respond(data);
      scope.postMessage(answer === undefined ?
        { id: data.id, failure: "the verifier ended" } : { id: data.id, answer });
    } catch (error) {
      scope.postMessage({ id: data.id, failure: String(error) });
    }
  };
})();
