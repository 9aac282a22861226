// Displays a build's progress on stderr, in the requested or detected mode.

import { invalid } from "../../../../proto/base/errors.ts";
import { sanitizeLine, sanitizeText } from "../../../../proto/base/sanitize.ts";
import { count } from "../../../../proto/base/text.ts";
import type { Excerpt } from "../../../../proto/buildkit/error.ts";
import type { StatusResponse, VertexWarning } from "../../../../proto/gen/buildkit.ts";
import { type Context, writeAll } from "../../context.ts";
import { frameOf } from "./frame.ts";
import { PlainProgress } from "./plain.ts";
import { Step } from "./steps.ts";

const FRAME_MS = 100;
const MODES = ["plain", "tty", "quiet", "none"] as const;

/** "quiet" prints the image ID at the end, and "none" does not. */
export type Mode = (typeof MODES)[number];

type Surroundings = Pick<Context, "env" | "stderr" | "now">;

const LINES_AROUND = 2;

export function progressMode(
  { env, stderr }: Surroundings,
  { progress = "auto", quiet = false }: { readonly progress?: string; readonly quiet?: boolean },
): Mode {
  if (quiet && progress !== "auto" && progress !== "quiet")
    throw invalid(`progress=${progress} and quiet cannot be used together`);
  if (quiet) return "quiet";
  const requested = progress === "auto" ? (env["BUILDKIT_PROGRESS"] ?? "") : progress;
  if (requested === "" || requested === "auto")
    return stderr.isTTY === true && env["TERM"] !== "dumb" ? "tty" : "plain";
  const mode = MODES.find((each) => each === requested);
  if (mode === undefined) throw invalid(`invalid progress mode ${requested}: must be one of auto, ${MODES.join(", ")}`);
  return mode;
}

export class Display {
  readonly #context: Surroundings;
  readonly #steps = new Map<string, Step>();
  readonly #warnings: VertexWarning[] = [];
  readonly #plain: PlainProgress | undefined;
  readonly #frames: NodeJS.Timeout | undefined;
  readonly #startedAtMs: number;
  #rowsDrawn = 0;

  constructor(context: Surroundings, mode: Mode) {
    this.#context = context;
    this.#startedAtMs = context.now();
    if (mode === "plain") this.#plain = new PlainProgress();
    if (mode === "tty") this.#frames = setInterval(() => this.#draw(false), FRAME_MS);
  }

  get warnings(): number {
    return this.#warnings.length;
  }

  /** Resolves when stderr can accept more output. */
  async show({ vertexes, statuses, logs, warnings }: StatusResponse): Promise<void> {
    for (const vertex of vertexes.filter(({ started }) => started !== undefined)) {
      const step = this.#steps.get(vertex.digest) ?? new Step(this.#steps.size + 1, vertex);
      step.vertex = vertex;
      this.#steps.set(vertex.digest, step);
    }
    this.#warnings.push(...warnings);
    const ids = new Set([
      ...vertexes.map(({ digest }) => digest),
      ...[...statuses, ...logs, ...warnings].map(({ vertex }) => vertex),
    ]);
    let text = "";
    for (const step of [...ids].flatMap((id) => this.#steps.get(id) ?? [])) {
      const isOwn = ({ vertex }: { readonly vertex: string }): boolean => vertex === step.vertex.digest;
      const update = {
        statuses: statuses.filter(isOwn),
        lines: logs.filter(isOwn).flatMap((log) => step.addLog(log)),
        warnings: warnings.filter(isOwn).map((warning) => warning.text),
      };
      for (const status of update.statuses) step.statuses.set(status.id, status);
      text += this.#plain?.textOf(step, update, this.#context.now()) ?? "";
    }
    if (text !== "") await writeAll(this.#context.stderr, text);
  }

  end(blamed?: Excerpt): void {
    clearInterval(this.#frames);
    if (this.#frames !== undefined) this.#draw(true);
    const lines = [
      ...warningLines(this.#warnings),
      ...[...this.#steps.values()].flatMap(failedStepLines),
      ...(blamed === undefined ? [] : excerptLines(blamed)),
    ];
    this.#context.stderr.write(lines.map((line) => `${line}\n`).join(""));
  }

  #draw(isLast: boolean): void {
    const { env, stderr } = this.#context;
    // A terminal of unknown size reports 0.
    const { columns = 0, rows = 0 } = stderr;
    const lines = frameOf([...this.#steps.values()], {
      columns: columns || 80,
      rows: rows || 24,
      hasColours: (env["NO_COLOR"] ?? "") === "",
      startedAtMs: this.#startedAtMs,
      nowMs: this.#context.now(),
      isLast,
    });
    const up = this.#rowsDrawn > 0 ? `\x1b[${this.#rowsDrawn}F` : "";
    // Line wrapping is turned off while drawing, so that a line of wide characters still takes one row.
    stderr.write(`\x1b[?7l${up}${lines.map((line) => `${line}\x1b[K\n`).join("")}\x1b[J\x1b[?7h`);
    this.#rowsDrawn = lines.length;
  }
}

function failedStepLines({ state, vertex, lastLines }: Step): readonly string[] {
  if (state !== "ERROR") return [];
  return [
    "------",
    ` > ${sanitizeLine(vertex.name)}:`,
    ...lastLines.map(({ stamp, text }) => `${stamp} ${text}`),
    "------",
  ];
}

function warningLines(warnings: readonly VertexWarning[]): readonly string[] {
  if (warnings.length === 0) return [];
  const title = ` ${count(warnings.length, "warning")} found:`;
  const location = ([range]: VertexWarning["ranges"]): string =>
    range?.start === undefined ? "" : ` (line ${range.start.line})`;
  return [title, ...warnings.map(({ text, ranges }) => ` - ${sanitizeLine(text)}${location(ranges)}`)];
}

function excerptLines({ name, text, firstLine, lastLine }: Excerpt): readonly string[] {
  const from = Math.max(1, firstLine - LINES_AROUND);
  const lines = text.split(/\r?\n/).slice(from - 1, lastLine + LINES_AROUND);
  const rows = lines.map((line, at) => {
    const number = from + at;
    return `${String(number).padStart(4)} | ${number >= firstLine && number <= lastLine ? ">>>" : "   "} ${sanitizeText(line)}`;
  });
  const rule = "-".repeat(20);
  return [`${sanitizeLine(name)}:${firstLine}`, rule, ...rows, rule];
}
