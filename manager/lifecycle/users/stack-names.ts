// The names that a deployer may give to new objects, volumes, images and DNS aliases. Ownership comes from labels
// alone. This rule only keeps a stack from taking a name that another stack needs: the longest prefix wins. A stack
// that only a pattern grants counts as that pattern, so a deployer gains nothing by inventing a longer name.

import { UserRole } from "../../../proto/gen/users.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { isWithin, templateFieldsOf } from "../../../proto/model/task/template.ts";
import { matchesStack, patternPrefix } from "../../../proto/model/users/stacks.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { NAME_MAX } from "../../mechanisms/validation/names.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** What follows the stack in a name: "-" for images, whose names are in lower case, and otherwise "_". */
type Separator = "_" | "-";

export class StackNames {
  readonly #view: ReadTx;
  readonly #user: NormalizedUser;
  readonly #separator: Separator;
  #cached: { readonly known: ReadonlySet<string>; readonly others: readonly string[] } | undefined;

  constructor(view: ReadTx, user: NormalizedUser, separator: Separator = "_") {
    this.#view = view;
    this.#user = user;
    this.#separator = separator;
  }

  /** Returns why the stack may not use the name, or undefined. "a_b_c" is for stack a_b, if that exists, and not a. */
  problem({ name, stack }: { readonly name: string; readonly stack: string }): string | undefined {
    // The stack can come from a label, so it is never read as a pattern.
    const own = this.#cased(stack + this.#separator);
    if (!name.startsWith(own)) return `must begin with "${own}"`;
    // DNS and the names of secrets ignore case.
    const folded = name.toLowerCase();
    // A template can continue in any way.
    const [fixed = ""] = folded.split("{{");
    const canBeginWith = (prefix: string): boolean =>
      fixed.startsWith(prefix) || (fixed !== folded && prefix.startsWith(fixed));
    const granted = this.#user.spec.stacks.filter((each) => matchesStack([each], stack));
    const rank = Math.max(...(granted.length > 0 ? granted : [stack]).map((each) => this.#rank(each)));
    const other = this.#stacks().others.find(
      (each) => this.#rank(each) > rank && canBeginWith(this.#prefix(each).toLowerCase()),
    );
    return other === undefined ? undefined : `is reserved for stack ${other}`;
  }

  /** The user's stacks that the name begins with: the known ones from the longest, then the rest from the shortest. */
  candidates(name: string): readonly string[] {
    const [fixed = ""] = name.slice(0, NAME_MAX + 1).split("{{");
    const ends = [...fixed.matchAll(new RegExp(this.#separator, "g"))].map(({ index }) => index);
    const stacks = this.#user.spec.stacks
      .filter((each) => fixed.startsWith(this.#prefix(each)))
      .flatMap((each) => {
        const prefix = patternPrefix(each);
        if (prefix === undefined) return each;
        return ends.filter((end) => end >= prefix.length).map((end) => prefix + fixed.slice(prefix.length, end));
      });
    const order = (stack: string): number => (this.#stacks().known.has(stack) ? -stack.length : stack.length);
    return stacks.sort((a, b) => order(a) - order(b));
  }

  /** The user's stack that the name belongs to, if any. If several could have it, the one in its `label` does. */
  stackOf(name: string, label?: string): string | undefined {
    const stacks = this.candidates(name).filter((stack) => this.problem({ name, stack }) === undefined);
    return stacks.find((stack) => stack === label) ?? stacks[0];
  }

  #prefix(granted: string): string {
    return this.#cased(patternPrefix(granted) ?? granted + this.#separator);
  }

  #cased(prefix: string): string {
    return this.#separator === "-" ? prefix.toLowerCase() : prefix;
  }

  /**
   * The length of the prefix, which decides who gets a name. Stack shop outranks the pattern "shop_*". For images it
   * ties with "shop-*", because otherwise the stacks of that pattern could name no image.
   */
  #rank(granted: string): number {
    return this.#prefix(granted).length - (granted.endsWith("_*") ? 0.5 : 0);
  }

  /** `known` are the stacks that exist or are granted, and `others` those that reserve names against this user. */
  #stacks(): { readonly known: ReadonlySet<string>; readonly others: readonly string[] } {
    if (this.#cached !== undefined) return this.#cached;
    const { configs, networks, secrets, services, users } = this.#view;
    const objects = [...services.all(), ...networks.all(), ...secrets.all(), ...configs.all()];
    const existing = [...new Set(objects.flatMap(({ spec }) => spec.labels[STACK_LABEL] ?? []))];
    // A viewer's stacks reserve nothing.
    const deployers = users.all().filter(({ spec }) => spec.role === UserRole.DEPLOYER);
    const granted = [...new Set([this.#user, ...deployers].flatMap(({ spec }) => spec.stacks))];
    const reserving = [...existing.filter((stack) => !matchesStack(granted, stack)), ...granted];
    const others = reserving.filter((stack) => !matchesStack(this.#user.spec.stacks, stack));
    this.#cached = { known: new Set([...existing, ...granted]), others };
    return this.#cached;
  }
}

/** Expands a leading service or task name as far as needed to see the text's prefix. */
export function withServiceName({ text, service }: { readonly text: string; readonly service: string }): string {
  return text.replace(/^\{\{\s*\.(?:Service|Task)\.Name\s*\}\}/, () => service);
}

/** A deployer chooses the labels, so such a template can expand to anything. */
export function readsLabels(text: string): boolean {
  return templateFieldsOf(text).some((field) => isWithin(field, "Service.Labels") || isWithin("Service.Labels", field));
}
