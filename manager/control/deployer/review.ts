// Collects everything that a deployer's request lacks, so that one denial names it all.

import { shellWord } from "../../../proto/base/shell.ts";
import { shortList, truncateLines } from "../../../proto/base/text.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { type Grant, isGranted } from "../../../proto/model/users/grants.ts";
import { denied, ownsStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { StackNames } from "../../lifecycle/users/stack-names.ts";
import type { StackObstacle } from "../../../proto/gen/stacks.ts";

export interface Labelled {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
}

const PROBLEMS_SHOWN_MAX = 20;
const FLAGS_SHOWN_MAX = 40;
const TEXT_LENGTH_MAX = 400;

export function stackOf({ labels }: Pick<Labelled, "labels">): string | undefined {
  return labels[STACK_LABEL];
}

/** Says how to put an object into one of the user's stacks. */
export function stackLabelHint({ spec: { stacks } }: NormalizedUser): string {
  return `the label of one of the user's stacks (${shortList(stacks, 5) || "none"}): --label ${STACK_LABEL}=${stacks[0]?.replace("*", "NAME") ?? "STACK"}`;
}

/** Reads the user again, because a request can outlast a change of their grants. */
export function currentUser(view: ReadTx, user: NormalizedUser): NormalizedUser {
  const found = view.users.get(user.id);
  if (found === undefined || found.suspended) throw denied(user, "was removed or suspended during this request");
  return found;
}

export class Review {
  readonly view: ReadTx;
  /** The services and revisions before the request. `view` may already include its writes. */
  readonly original: ReadTx;
  readonly user: NormalizedUser;
  readonly names: StackNames;
  /** The values are the outermost subjects. */
  readonly #problems = new Map<string, string>();
  /** The flags of `user update` that would fix problems. */
  readonly #flags = new Set<string>();
  readonly #subjects: string[] = [];

  constructor(view: ReadTx, user: NormalizedUser, original: ReadTx = view) {
    this.view = view;
    this.original = original;
    this.user = currentUser(view, user);
    this.names = new StackNames(view, this.user);
  }

  /** Attributes the problems that `check` finds to an object, such as "service shop_web". */
  about(subject: string, check: () => void): void {
    this.#subjects.push(subject);
    check();
    this.#subjects.pop();
  }

  reject(problem: string): void {
    this.#problems.set([...this.#subjects, problem].join(": ").slice(0, TEXT_LENGTH_MAX), this.#subjects[0] ?? "");
  }

  adminOnly(what: string): void {
    this.reject(`${what} requires the admin role`);
  }

  /** `what` is the subject of "... requires the grant". */
  requireGrant(what: string, grant: Grant): void {
    if (!isGranted(this.user, grant)) this.missingGrant(what, grant);
  }

  missingGrant(what: string, { kind, value }: Grant): void {
    const text = `${kind}=${value}`.slice(0, TEXT_LENGTH_MAX);
    this.reject(`${what} requires the grant ${text}`);
    this.#flags.add(`--allow-add ${shellWord(text)}`);
  }

  owns(object: Pick<Labelled, "labels">): boolean {
    return ownsStack(this.user, stackOf(object));
  }

  /** Rejects an existing object outside the user's stacks. Returns whether it is theirs. */
  requireOwned(object: Pick<Labelled, "labels">): boolean {
    if (this.owns(object)) return true;
    const stack = stackOf(object) ?? "";
    if (stack === "") this.adminOnly("it belongs to no stack, so changing it");
    else this.reject(`it belongs to stack ${stack}, which is not one of the user's stacks`);
    return false;
  }

  /** Throws PermissionDenied if there are problems. `action` continues "may not ...". */
  finish(action: string): void {
    const problems = [...this.#problems.keys()];
    if (problems.length === 0) return;
    const lines = truncateLines(problems, PROBLEMS_SHOWN_MAX);
    throw denied(this.user, [`may not ${action}:`, ...lines.map((line) => `  ${line}`), ...this.#fix()].join("\n"));
  }

  /** What `finish` would throw, for a stack's dry run. */
  obstacles(): readonly StackObstacle[] {
    return [
      ...[...this.#problems].map(([message, subject]) => ({ subject, field: "", message })),
      ...this.#fix().map((message) => ({ subject: "", field: "", message })),
    ];
  }

  #fix(): readonly string[] {
    const flags = [...this.#flags].slice(0, FLAGS_SHOWN_MAX).join(" ");
    return flags === "" ? [] : [`an admin can allow this with \`tsswarm user update ${flags} ${this.user.spec.name}\``];
  }
}
