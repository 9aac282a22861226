// Measures, pads and cuts text in terminal columns. A CJK character or an emoji takes two, and a combining mark none.

import { loadStringWidth } from "../../../proto/base/on-demand.cjs";

/** Finds a character that may not take exactly one column. Without one, the library need not be loaded. */
const UNUSUAL = /[^ -~\u2026]/;

export function displayWidth(text: string): number {
  return UNUSUAL.test(text) ? loadStringWidth().default(text) : text.length;
}

export function padToWidth(text: string, width: number): string {
  return text + " ".repeat(Math.max(0, width - displayWidth(text)));
}

/** The longest start of the text that fits. It never ends inside a character. */
export function cutToWidth(text: string, width: number): string {
  if (!UNUSUAL.test(text)) return text.slice(0, Math.max(0, width));
  let used = 0;
  for (const { index, segment } of new Intl.Segmenter().segment(text)) {
    used += displayWidth(segment);
    if (used > width) return text.slice(0, index);
  }
  return text;
}
