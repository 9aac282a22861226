// Sanitizes text from containers and other hosts for display, by escaping characters that could control the terminal.

/** C0 and C1 controls, DEL, and bidirectional text controls. */
// eslint-disable-next-line no-control-regex -- those are what is looked for
const CONTROLS = /[\u0000-\u001f\u007f-\u009f\u200e\u200f\u202a-\u202e\u2066-\u2069]/g;
const WHITESPACE: ReadonlySet<string> = new Set(["\n", "\r", "\t"]);

/** Replaces line breaks and tabs with spaces, and escapes other controls as in `\x1b`. */
export function sanitizeLine(text: string): string {
  return text.replace(CONTROLS, (found) => (WHITESPACE.has(found) ? " " : escaped(found)));
}

/** Like `sanitizeLine`, but keeps newlines and tabs. */
export function sanitizeText(text: string): string {
  return text.replace(CONTROLS, (found) => (found === "\n" || found === "\t" ? found : escaped(found)));
}

/**
 * Like `sanitizeText`, for a command's whole output. Valid JSON keeps its value, because the controls that it can
 * contain are escaped as in `\u009b`. Colors are the only escape sequences that can be kept.
 */
export function sanitizeOutput(text: string, { keepsColors }: { readonly keepsColors: boolean }): string {
  return text.replace(CONTROLS, (found, at: number) => {
    if (found === "\n" || found === "\t" || text.startsWith("\r\n", at)) return found;
    if (keepsColors && found === "\x1b" && /^\[[\d;]*m/.test(text.slice(at + 1, at + 64))) return found;
    return found < " " ? escaped(found) : `\\u${found.charCodeAt(0).toString(16).padStart(4, "0")}`;
  });
}

function escaped(control: string): string {
  const code = control.charCodeAt(0).toString(16);
  return code.length <= 2 ? `\\x${code.padStart(2, "0")}` : `\\u${code.padStart(4, "0")}`;
}

/** Control sequences such as colors, and complete operating system commands such as titles and links. */
// eslint-disable-next-line no-control-regex -- escape sequences start with a control character
const ESCAPES = /\u001b(?:\[[0-?]*[ -/]*[@-~]|\][^\u0007\u001b]*(?:\u0007|\u001b\\)|\([A-Z])/g;

export function withoutEscapes(text: string): string {
  return text.replace(ESCAPES, "");
}
