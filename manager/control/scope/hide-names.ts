// Removes the names of hidden objects from errors, warnings and explanations. The checks that write them must read the
// whole state, so a conflict says that something is taken, and this hides by whom. What the caller sent stays, because
// hiding it would confirm that it exists.

import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { isId } from "../../../proto/model/ids.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { HIDDEN } from "../../../proto/model/users/hidden.ts";
import type { Scope } from "../../lifecycle/users/scope/scope.ts";

const WORD = /[a-zA-Z0-9](?:[\w.-]*\w)?/g;
/** A name such as "registry" is also an ordinary word, so it counts only after a noun or in a list that follows one. */
const NOUN = /^(?:service|task|job|stack|network|secret|config|volume)s?$/;
const GAP = /^(?:["'`]?[:,]?\s+["'`]?|=)$/;

const NAMED_KINDS = ["service", "network", "secret", "config", "volume"] as const;

/** The fields of responses that hold sentences, and those that hold the names of services. */
const TEXTS: ReadonlySet<string> = new Set(
  `alternatives certificates dataChanges error errors losses message obstaclesBefore problem reason refusals remedies
  routes scaling shown subject summary text volumes waiting waitingFor warning warnings`.split(/\s+/),
);
const SERVICE_NAMES: ReadonlySet<string> = new Set(["homeOf", "service", "services", "users"]);
/**
 * Fields that are never rewritten: in a map, a user's key could look like one of the fields above, and clients write
 * specifications back.
 */
const VERBATIM = /spec|labels|options|variables|sysctls/i;

export class NameHider {
  readonly #scope: Scope;
  readonly #requests: unknown[] = [];
  #sent: ReadonlySet<string> | undefined;
  #stacks: { readonly version: number; readonly names: ReadonlySet<string | undefined> } | undefined;

  constructor(scope: Scope) {
    this.#scope = scope;
  }

  noteRequest(request: unknown): void {
    this.#requests.push(request);
    this.#sent = undefined;
  }

  /** `found` collects the names, so that a command that repeats one without a noun hides it too. */
  text(text: string, found: Set<string> = new Set()): string {
    let [noun, end] = ["", 0];
    for (const { 0: word, index } of text.matchAll(WORD)) {
      if (!GAP.test(text.slice(end, index))) noun = "";
      end = index + word.length;
      const isName = noun !== "" || word.includes("_") || isId(word);
      const isHidden = isName && this.#isHidden(word, noun) && !this.#wasSent(word);
      if (isHidden) found.add(word);
      const continues = isHidden || word === "and" || /^(?:,| and )/.test(text.slice(end, end + 5));
      noun = NOUN.test(word) ? word : continues ? noun : "";
    }
    return found.size === 0 ? text : text.replace(WORD, (word) => (found.has(word) ? HIDDEN : word));
  }

  /** Returns the same object if it names nothing hidden. */
  message<T>(value: T, field = ""): T {
    if (typeof value === "string") {
      if (SERVICE_NAMES.has(field)) return (this.#isHiddenService(value) ? HIDDEN : value) as T;
      return TEXTS.has(field) ? (this.text(value) as T) : value;
    }
    if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return value;
    let copy: T | undefined;
    for (const key in value) {
      const part = value[key];
      if (typeof part === "object" && VERBATIM.test(key)) continue;
      const shown = this.message(part, Array.isArray(value) ? field : key);
      if (!Object.is(shown, part)) (copy ??= (Array.isArray(value) ? [...value] : { ...value }) as T)[key] = shown;
    }
    return copy ?? value;
  }

  error(error: unknown): unknown {
    if (!isSwarmError(error)) return error;
    const found = new Set<string>();
    const message = this.text(error.message, found);
    if (found.size === 0) return error;
    const fields = Object.entries(error.reason?.fields ?? {}).map(([key, text]) => [key, this.text(text, found)]);
    const reason = error.reason && { ...error.reason, fields: Object.fromEntries(fields) as Record<string, string> };
    return new SwarmError(error.code, message, { reason });
  }

  #isHiddenService(name: string): boolean {
    return !this.#scope.seesService(name) && this.#isHidden(name, "service") && !this.#wasSent(name);
  }

  #isHidden(word: string, noun: string): boolean {
    const scope = this.#scope;
    const { view } = scope;
    if (noun.startsWith("stack")) {
      if (scope.hasStack(word)) return false;
      if (this.#isStack(word)) return true;
      // It is part of a command, such as "stack deploy".
      if (!word.includes("_")) return false;
    }
    const [service = ""] = word.split(".", 1);
    const seen = [
      ...NAMED_KINDS.flatMap((kind) => {
        const table = view[`${kind}s`];
        const objects = [...table.byName(kind === "service" ? service : word), table.get(word) ?? []].flat();
        return objects.map((object) => scope.sees(kind, object));
      }),
      ...[view.tasks.get(word) ?? []].flat().map((task) => scope.sees("task", task)),
    ];
    if (seen.length > 0) return !seen.includes(true);
    // A deploy in progress or a removal leaves only the name, which begins with its stack's.
    const stack = word.slice(0, Math.max(0, word.indexOf("_")));
    return stack !== "" && this.#isStack(stack) && !scope.hasStack(stack) && !scope.seesVolume(word);
  }

  #isStack(name: string): boolean {
    const { configs, deployments, networks, secrets, services, users, version, volumes } = this.#scope.view;
    if (this.#stacks?.version !== version) {
      const labelled = [services, networks, secrets, configs].flatMap((table) =>
        table.all().map(({ spec }) => spec.labels[STACK_LABEL]),
      );
      const granted = users.all().flatMap(({ spec }) => spec.stacks.map((each) => each.replace(/[.-]*\*$/, "")));
      this.#stacks = { version, names: new Set([...labelled, ...granted, ...volumes.all().map(({ stack }) => stack)]) };
    }
    return this.#stacks.names.has(name) || deployments.byStack(name).length > 0;
  }

  #wasSent(word: string): boolean {
    return (this.#sent ??= new Set(wordsIn(this.#requests))).has(word);
  }
}

function* wordsIn(value: unknown): Generator<string> {
  if (typeof value === "string") yield* value.match(WORD) ?? [];
  else if (typeof value === "object" && value !== null && !ArrayBuffer.isView(value))
    for (const part of Object.values(value)) yield* wordsIn(part);
}
