// Returns the violations of some rules of WCAG 2.2 on this page. entered has one line for each text that is exempt
// from the check of the language.
(entered) => {
  const found = [];
  const all = (selector) => [...document.querySelectorAll(selector)];
  const report = (why, elements) => found.push(...elements.map((e) => why + ": " + e.outerHTML.slice(0, 200)));

  const fields = all("input:not([type=hidden]), select").filter((e) => !e.closest("details:not([open])"));
  report("no visible label", fields.filter((e) => !e.labels[0]?.innerText.trim()));
  report("no text", all("a, button, th").filter((e) => !e.textContent.trim()));
  report("duplicate id", all("[id]").filter((e) => document.getElementById(e.id) != e));
  report("no target", all("a[href^='#']").filter((e) => !document.getElementById(e.hash.slice(1))));
  report("changes the order of the focus", all("[tabindex]:not([tabindex='0'], [tabindex='-1'])"));
  report("no scope", all("th:not([scope])"));
  report("missing translation", all("main").filter((e) => /\[[a-z]+\.[a-z.-]+\]|%!/.test(e.innerText)));
  for (const attribute of ["aria-describedby", "aria-labelledby"]) {
    report("dangling " + attribute, all(`[${attribute}]`)
      .filter((e) => !document.getElementById(e.getAttribute(attribute))));
  }
  report("fault not tied to its field", all(".input .fault").filter((e) => {
    const field = document.querySelector(`[aria-invalid=true][aria-describedby="${e.parentElement.id}"]`);
    return !field || !document.querySelector(`#faults a[href="#${field.id}"]`);
  }));
  const level = (heading) => Number(heading?.tagName[1] ?? 0);
  report("heading out of order", all("h1, h2, h3, h4").filter((e, i, headings) =>
    level(e) > level(headings[i - 1]) + 1 || (i > 0 && level(e) == 1)));
  if (!all("h1").length) found.push("no h1");

  const channels = (colour) => colour.match(/[\d.]+/g).map(Number);
  const luminance = (colour) => channels(colour).slice(0, 3).map((c) => c / 255)
    .map((c) => c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4)
    .reduce((sum, c, i) => sum + c * [0.2126, 0.7152, 0.0722][i], 0.05);
  const background = (e) => {
    const colour = getComputedStyle(e).backgroundColor;
    return channels(colour)[3] === 0 ? background(e.parentElement) : colour;
  };
  const english = /(^|\s)(the|and|is|are|was|of|with|from|until|not|by|in|has|to)(\s|$)/i;
  for (const e of all("body *").filter((e) => e.checkVisibility())) {
    let text = [...e.childNodes].filter((n) => n.nodeType == Node.TEXT_NODE).map((n) => n.data).join(" ").trim();
    if (!text) continue;
    const [dark, light] = [getComputedStyle(e).color, background(e)].map(luminance).sort((a, b) => a - b);
    if (light / dark < 4.5) report("contrast below 4.5", [e]);
    for (const line of entered.split("\n")) text = line.includes(" ") ? text.replaceAll(line, "") : text;
    if (e.closest("[lang]").lang == "pt-BR" && english.test(text.replace(/"[^"]*"/g, ""))) {
      report("English that is not marked", [e]);
    }
  }
  return found;
}
