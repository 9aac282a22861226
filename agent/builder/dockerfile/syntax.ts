// Groups a Dockerfile's lines into statements, handling parser directives, comments, line continuations and
// here-documents.

import { type DecodedText, decodeWithFlaws, splitLines } from "../../../proto/base/text-file.ts";
import { DOCKERFILE } from "../../../proto/base/size-limits.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { heredocMarkersOf, readHeredoc } from "./heredoc.ts";
import { LinesError, atLines, quoted, syntaxError, shortened } from "./errors.ts";
import { type Statement, statementOf } from "./statement.ts";
import type { Dockerfile, Heredoc, SourceText } from "./types.ts";

const LINE_BYTES_MAX = 65_535;
const STATEMENTS_MAX = 10_000;
const WARNINGS_MAX = 100;

export interface LocatedStatement extends Statement, SourceText {
  readonly heredocs: readonly Heredoc[];
  /** Set for ONBUILD. */
  readonly trigger: Statement | undefined;
}

export interface Syntax extends Pick<Dockerfile, "escape" | "warnings"> {
  /** Never empty. */
  readonly statements: readonly LocatedStatement[];
}

/** Throws InvalidArgument, as a LinesError if the error points to specific lines. */
export function readSyntax(bytes: Uint8Array): Syntax {
  if (bytes.length === 0) throw syntaxError("the Dockerfile cannot be empty");
  if (bytes.length > DOCKERFILE.max)
    throw syntaxError("the Dockerfile is larger than 2 MiB: move data into files and COPY them");
  return new Reader(decodeWithFlaws(bytes)).read();
}

class Reader {
  readonly #lines: string[];
  readonly #flawOf: DecodedText["flawOf"];
  readonly #warnings: Dockerfile["warnings"][number][] = [];
  #escape = "\\";
  /** The number of the last line read. */
  #line = 0;

  constructor({ flawOf, text }: DecodedText) {
    this.#lines = splitLines(text);
    if (this.#lines.at(-1) === "") this.#lines.pop();
    this.#flawOf = flawOf;
  }

  read(): Syntax {
    this.#directives();
    const statements: LocatedStatement[] = [];
    for (let line = this.#nextCode(); line !== undefined; line = this.#nextCode()) {
      const first = this.#line;
      const text = this.#joined(line);
      if (text === "") continue;
      if (statements.length === STATEMENTS_MAX)
        throw this.#error(`too many instructions: the limit is ${STATEMENTS_MAX}`);
      statements.push(atLines({ first, last: this.#line }, () => this.#statement(text, first)));
    }
    if (statements.length === 0) throw syntaxError("file with no instructions");
    return { escape: this.#escape, warnings: this.#warnings, statements };
  }

  /** Parser directives end at the first line that is not one. */
  #directives(): void {
    const seen = new Set<string>();
    for (const line of this.#lines) {
      const [, written, value = ""] = /^#\s*(syntax|escape|check)\s*=\s*(\S.*)$/is.exec(line.trim()) ?? [];
      if (written === undefined) return;
      const name = written.toLowerCase();
      this.#line++;
      if (seen.has(name)) throw this.#error(`only one ${name} parser directive can be used`);
      seen.add(name);
      if (name === "escape") {
        if (value !== "`" && value !== "\\")
          throw this.#error(`invalid escape token '${shortened(value)}' does not match \` or \\`);
        this.#escape = value;
      } else if (name === "syntax" && !/(?:^|\/)docker\/dockerfile(?:-upstream)?(?:[:@\s]|$)/.test(value)) {
        this.#warn(
          asWarning(
            "dockerfile-syntax",
            `Ignoring the frontend ${quoted(value)}: the file is parsed as a standard Dockerfile`,
          ),
        );
      }
    }
  }

  #statement(text: string, first: number): LocatedStatement {
    const options = { escape: this.#escape };
    const statement = statementOf(text, options);
    const trigger =
      statement.keyword === "ONBUILD" && statement.rest !== "" ? statementOf(statement.rest, options) : undefined;
    const heredocs = heredocMarkersOf(trigger ?? statement).map((opening) => readHeredoc(opening, () => this.#next()));
    return { ...statement, trigger, heredocs, text, lines: { first, last: this.#line } };
  }

  #joined(first: string): string {
    let text = "";
    for (let line: string | undefined = first; line !== undefined; line = this.#nextCode()) {
      const trimmed = line.trimEnd();
      if (trimmed === "" && text !== "")
        this.#warn(asWarning("dockerfile-syntax", "NoEmptyContinuation: Empty continuation line"));
      else if (trimmed.endsWith(this.#escape) && trimmed.at(-2) !== this.#escape) text += trimmed.slice(0, -1);
      else return (text + line).trim();
    }
    return text.trim();
  }

  #nextCode(): string | undefined {
    while (/^\s*#(?!\0)/.test(this.#lines[this.#line] ?? "")) this.#line++;
    return this.#next();
  }

  #next(): string | undefined {
    const line = this.#lines[this.#line];
    if (line === undefined) return undefined;
    this.#line++;
    const flaw = this.#flawOf(line);
    if (flaw !== undefined) throw this.#error(`the line ${flaw}`);
    if (Buffer.byteLength(line) > LINE_BYTES_MAX)
      throw this.#error(`dockerfile line greater than max allowed size of ${LINE_BYTES_MAX}`);
    return line;
  }

  #warn(text: WarningText): void {
    if (this.#warnings.length < WARNINGS_MAX)
      this.#warnings.push({ text, lines: { first: this.#line, last: this.#line } });
  }

  #error(message: string): LinesError {
    return new LinesError(message, { first: this.#line, last: this.#line });
  }
}
