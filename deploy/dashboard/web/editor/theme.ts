// The editor's appearance. It uses the page's color variables, so it follows both themes.

import { HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import type { Extension } from "@codemirror/state";
import { EditorView } from "@codemirror/view";
import { tags } from "@lezer/highlight";

export const THEME: Extension = [
  EditorView.theme({
    "&": { maxHeight: "60dvh", border: "1px solid var(--border-strong)", borderRadius: "8px", overflow: "hidden" },
    "&.cm-focused": { outline: "2px solid var(--accent)" },
    ".cm-scroller": { font: "13px/1.6 var(--mono)", overflow: "auto" },
    ".cm-content": { paddingLeft: "4px", caretColor: "var(--text)" },
    ".cm-content:not([aria-readonly])": { minHeight: "240px" },
    ".cm-gutters": { border: "none", background: "var(--surface)", color: "var(--muted)" },
    ".cm-specialChar": { color: "var(--error)" },
    ".cm-tooltip": { border: "1px solid var(--border)", background: "var(--surface)" },
    // The default underline is a data: image, which the content security policy blocks.
    ".cm-lintRange-error": { background: "var(--error-soft)", textDecoration: "underline wavy var(--error)" },
  }),
  syntaxHighlighting(
    HighlightStyle.define([
      { tag: tags.propertyName, color: "var(--accent)" },
      { tag: tags.string, color: "var(--ok)" },
      { tag: [tags.labelName, tags.typeName, tags.keyword], color: "var(--warning)" },
      { tag: [tags.comment, tags.meta, tags.punctuation], color: "var(--muted)" },
    ]),
  ),
];
