// Sets up CodeMirror. It runs in a shadow root, where it uses a constructed style sheet instead of a <style> element,
// which the content security policy would block.

import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { yaml } from "@codemirror/lang-yaml";
import { setDiagnostics } from "@codemirror/lint";
import { EditorState, type Line } from "@codemirror/state";
import { EditorView, highlightSpecialChars, keymap, lineNumbers } from "@codemirror/view";
import { THEME } from "./theme.ts";

export interface Problem {
  /** Starts at 1. 0 is the file as a whole. */
  readonly line: number;
  readonly message: string;
}

export interface ViewOptions {
  readonly label: string;
  readonly isYaml: boolean;
  readonly onInput: ((text: string) => void) | undefined;
}

export interface TextView {
  /** Another text than the current one starts a new undo history. */
  readonly show: (text: string) => void;
  readonly mark: (problems: readonly Problem[]) => void;
  readonly goTo: (line: number) => void;
  readonly close: () => void;
}

export function openView(host: HTMLElement, { isYaml, label, onInput }: ViewOptions): TextView {
  const root = host.shadowRoot ?? host.attachShadow({ mode: "open" });
  const view = new EditorView({ root, parent: root });
  let current: string | undefined;
  const stateOf = (text: string): EditorState => {
    // CodeMirror holds only the lines. Edits keep the byte order mark, and use the first line's ending.
    const mark = text.startsWith("\uFEFF") ? "\uFEFF" : "";
    const ending = /\r?\n/.exec(text)?.[0];
    const extensions = [
      THEME,
      isYaml ? yaml() : [],
      lineNumbers(),
      highlightSpecialChars(),
      history(),
      keymap.of([...defaultKeymap, ...historyKeymap]),
      EditorView.domEventHandlers({ beforeinput: typeOverSelection }),
      EditorState.readOnly.of(onInput === undefined),
      EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0" }),
      EditorView.updateListener.of(({ docChanged, state: { doc } }) => {
        if (docChanged) onInput?.((current = mark + doc.sliceString(0, doc.length, ending)));
      }),
    ];
    return EditorState.create({ doc: text.slice(mark.length), extensions });
  };
  const lineAt = (line: number): Line => view.state.doc.line(Math.min(line, view.state.doc.lines));
  return {
    show: (text) => {
      if (text !== current) view.setState(stateOf((current = text)));
    },
    mark: (problems) => {
      const located = problems.filter(({ line }) => line > 0);
      const diagnostics = located.map(({ line, message }) => {
        const { text, to } = lineAt(line);
        return { from: to - text.trimStart().length, to, message, severity: "error" as const };
      });
      view.dispatch(setDiagnostics(view.state, diagnostics));
    },
    goTo: (line) => {
      view.dispatch({ selection: { anchor: lineAt(line).to }, scrollIntoView: true });
      view.focus();
    },
    close: () => view.destroy(),
  };
}

/** Chromium would keep the replaced text's color with a style attribute, which violates the content security policy. */
function typeOverSelection({ data, inputType }: InputEvent, view: EditorView): boolean {
  if (inputType !== "insertText" || data === null || view.state.readOnly) return false;
  if (view.state.selection.main.empty) {
    // The input can arrive before the event that tells CodeMirror of a new selection.
    const selection = (view.root as Partial<Document>).getSelection?.();
    if (selection?.type !== "Range") return false;
    const range = selection.getRangeAt(0);
    const anchor = view.posAtDOM(range.startContainer, range.startOffset);
    view.dispatch({ selection: { anchor, head: view.posAtDOM(range.endContainer, range.endOffset) } });
  }
  view.dispatch(view.state.replaceSelection(data), { userEvent: "input.type", scrollIntoView: true });
  return true;
}
