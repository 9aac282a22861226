// Lets xterm.js work under the content security policy, which blocks <style> elements and style attributes. While a
// terminal is open, those that it creates use the CSS object model instead. Its option documentOverride is not enough,
// because its viewport and its rows use the global document.

/** Returns a function that undoes it. Preact is not affected: it calls createElementNS. */
export function redirectStyles(): () => void {
  const sheets = new Set<CSSStyleSheet>();
  const create = (tag: string): HTMLElement =>
    document.createElementNS("http://www.w3.org/1999/xhtml", tag.toLowerCase());
  const createStyle = (): HTMLElement => {
    const sheet = new CSSStyleSheet();
    sheets.add(sheet);
    document.adoptedStyleSheets = [...document.adoptedStyleSheets, sheet];
    return Object.defineProperty(create("template"), "textContent", {
      set(css: string) {
        sheet.replaceSync(css);
      },
    });
  };
  const createElement = (tag: string): HTMLElement => {
    if (tag === "style") return createStyle();
    return tag === "span" ? Object.assign(create(tag), { setAttribute }) : create(tag);
  };
  Object.assign(document, { createElement });
  return () => {
    Reflect.deleteProperty(document, "createElement");
    document.adoptedStyleSheets = document.adoptedStyleSheets.filter((sheet) => !sheets.has(sheet));
  };
}

/** True colors are set as attributes. */
function setAttribute(this: HTMLElement, name: string, value: string): void {
  if (name === "style") this.style.cssText = value;
  else Element.prototype.setAttribute.call(this, name, value);
}
