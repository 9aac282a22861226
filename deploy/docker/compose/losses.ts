// Collects the settings of a file that a deploy cannot apply, and without which a service would not do what the file
// says. The deploy is rejected unless `--ignore` names each of them.

import { rewrap } from "../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { type SourceLocation, errorAt, withLocation } from "./location.ts";
import { Notes } from "./notes.ts";

export interface Loss {
  /** The name for `--ignore`, which is the Compose key if there is one. */
  readonly setting: string;
  readonly message: string;
  /** Set if only this service loses it, which does not matter while its profile is disabled. */
  readonly service?: string | undefined;
}

const LINES_MAX = 100;
const COMMENT = /^# Needs --ignore (\S+) to deploy: (.*)$/;

export class Losses {
  readonly #settings = new Map<
    string,
    { readonly notes: Notes; readonly at?: SourceLocation; readonly message: string }
  >();
  /** By setting. Undefined stands for a loss that always counts. */
  readonly #services = new Map<string, Set<string | undefined>>();
  readonly #extended = new Set<string>();

  add(at: SourceLocation | undefined, { message, service, setting }: Loss): void {
    this.#services.set(setting, (this.#services.get(setting) ?? new Set<string | undefined>()).add(service));
    const first = this.#settings.get(setting) ?? { notes: new Notes(), message, ...(at && { at }) };
    first.notes.add(at, asWarning("setting-dropped", message));
    this.#settings.set(setting, first);
  }

  /** Another service takes this one's settings, so they count even if it is disabled. */
  markExtended(service: string): void {
    this.#extended.add(service);
  }

  /** Forgets the settings that only these services lose. */
  forget(disabled: readonly string[]): void {
    const unused = new Set<string | undefined>(disabled.filter((name) => !this.#extended.has(name)));
    for (const [setting, services] of this.#services)
      if ([...services].every((name) => unused.has(name))) this.#settings.delete(setting);
  }

  /** Adds the first occurrence of each setting. */
  addAll(other: Losses | undefined): void {
    if (other === undefined) return;
    for (const [setting, { at, message }] of other.#settings) this.add(at, { setting, message });
  }

  /**
   * YAML comments for the top of a printed project. The lost settings are no longer in its text, so a deploy of that
   * text would otherwise succeed without them.
   */
  comments(): string {
    const oneLine = (text: string): string => text.replace(/[\s\p{Cc}]+/gu, " ");
    return [...this.#settings]
      .map(([setting, { at, message }]) => {
        const name = oneLine(setting).replaceAll(" ", "_");
        return `# Needs --ignore ${name} to deploy: ${oneLine(withLocation(at, message))}\n`;
      })
      .join("");
  }

  /** Adds the losses that `comments` has put at the top of a file. */
  addCommented({ file, text }: { readonly file: string; readonly text: string }): void {
    for (const [index, line] of text.split("\n", LINES_MAX).entries()) {
      const [, setting, reason = ""] = COMMENT.exec(line) ?? [];
      if (setting === undefined) return;
      this.add({ file, line: index + 1 }, { setting, message: `"stack config" printed this file despite ${reason}` });
    }
  }

  settings(): readonly string[] {
    return [...this.#settings.keys()].sort();
  }

  lines(settings: readonly string[] = this.settings()): readonly WarningText[] {
    return [...this.#settings].flatMap(([setting, { notes }]) => (settings.includes(setting) ? notes.lines() : []));
  }

  /** Throws InvalidArgument unless all are `ignored`. The flag in the message is complete, so one more run suffices. */
  check(ignored: readonly string[]): void {
    const lost = [...this.#settings.keys()].filter((setting) => !ignored.includes(setting));
    const [first] = lost.flatMap((setting) => this.#settings.get(setting) ?? []);
    if (first === undefined) return;
    const advice = `to deploy without these settings, add --ignore ${this.settings().join(",")}`;
    // An editor shows only the first problem, so that needs the advice too.
    const error = errorAt(first.at, `${first.message}; ${advice}`);
    throw rewrap(error, [...this.lines(lost).slice(0, LINES_MAX), advice].join("\n"));
  }
}
