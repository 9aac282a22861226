// Parses the project's Markdown pages into links, headings, inline code and shell commands.

import { readSources } from "../source-tree.ts";

export interface Page {
  /** Relative to the root. */
  readonly path: string;
  readonly text: string;
  /** Code blocks, without their indentation or fence. */
  readonly blocks: readonly string[];
  /** The text outside code blocks. */
  readonly prose: string;
}

export function readPages(): readonly Page[] {
  return readSources(/\.md$/).map(({ path, text }) => ({ path, text, ...splitCode(text) }));
}

/** A block is fenced, or indented by four columns after an empty line. */
export function splitCode(text: string): Pick<Page, "blocks" | "prose"> {
  const blocks: string[][] = [];
  const prose: string[] = [];
  let kind: "prose" | "fenced" | "indented" = "prose";
  let previous = "";
  for (const line of text.split("\n")) {
    const isFence = line.startsWith("```");
    if (kind === "fenced") {
      if (isFence) kind = "prose";
      else blocks.at(-1)?.push(line);
    } else if (isFence) {
      kind = "fenced";
      blocks.push([]);
    } else if (line.startsWith("    ") && (kind === "indented" || previous === "")) {
      if (kind === "prose") blocks.push([]);
      kind = "indented";
      blocks.at(-1)?.push(line.slice(4));
    } else if (kind === "indented" && line === "") {
      blocks.at(-1)?.push("");
    } else {
      kind = "prose";
      prose.push(line);
    }
    previous = line;
  }
  return { blocks: blocks.map((lines) => lines.join("\n").trim()), prose: prose.join("\n") };
}

/** Returns a page's link targets, except external URLs. */
export function linksOf({ prose }: Page): readonly string[] {
  return [...prose.matchAll(/\]\(([^)\s]+)\)/g)].map(([, to = ""]) => to).filter((to) => !/^[a-z]+:/.test(to));
}

/** Returns the anchors of a page's headings: "## The `why` command" is "#the-why-command". */
export function anchorsOf({ prose }: Page): readonly string[] {
  return [...prose.matchAll(/^#+ (.+)$/gm)].map(([, title = ""]) =>
    title
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-"),
  );
}

/** Returns the inline code spans. */
export function codeWordsOf({ prose }: Page): readonly string[] {
  return [...prose.matchAll(/`([^`]+)`/g)].map(([, code = ""]) => code.replaceAll("\n", " "));
}

/**
 * Splits a block into commands and arguments as a shell would, skipping here-documents. In a terminal transcript,
 * only lines that start with "$ " are commands.
 */
export function commandsOf(block: string): readonly (readonly string[])[] {
  const lines = block
    .replace(/<<-?\s*'?(\w+)'?([^\n]*)\n[\s\S]*?\n\s*\1(?=\n|$)/g, "$2")
    .replace(/\\\n\s*/g, "")
    .split("\n");
  const isTerminal = lines.some((line) => line.startsWith("$ "));
  const typed = isTerminal ? lines.filter((line) => line.startsWith("$ ")).map((line) => line.slice(2)) : lines;
  return typed.flatMap((line) => simpleCommands(line)).filter((words) => words.length > 0);
}

const SHELL_WORD =
  /\s+|#.*$|\d?>&?\s*\S+|\$\(|\)|&&|\|\|?|;|&|(?:"(?:\\.|[^"\\])*"|'[^']*'|\\.|\$(?!\()|[^\s"'\\|;&>)$])+/gy;

function simpleCommands(line: string): readonly (readonly string[])[] {
  const commands: string[][] = [[]];
  for (const [piece] of line.matchAll(SHELL_WORD)) {
    if (/^(\s|#|\d?>)/.test(piece)) continue;
    if (/^(\$\(|\)|&&?|\|\|?|;)$/.test(piece)) commands.push([]);
    else commands.at(-1)?.push(unquoted(piece));
  }
  return commands;
}

function unquoted(word: string): string {
  return word.replace(/"((?:\\.|[^"\\])*)"|'([^']*)'|\\(.)/g, (_, double?: string, single?: string, escaped?: string) =>
    double === undefined ? (single ?? escaped ?? "") : double.replace(/\\(["\\$`])/g, "$1"),
  );
}
