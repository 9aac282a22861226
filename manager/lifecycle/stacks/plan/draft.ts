// A deployment being planned: its steps, and a copy of the cluster's objects to simulate them on. Nothing is stored.

import type { Clock } from "../../../../proto/base/clock.ts";
import { invalid, isSwarmError, rewrap } from "../../../../proto/base/errors.ts";
import type { WarningText } from "../../../../proto/base/warning.ts";
import type { DataFill } from "../../../../proto/gen/data-fills.ts";
import type { NormalizedServiceSpec, NormalizedFileVersion } from "../../../../proto/model/objects.ts";
import { type NormalizedStep, type NormalizedDeployment, stepTitle } from "../../../../proto/model/service/stack.ts";
import { isSingleReplica } from "../../../../proto/model/volume/storage.ts";
import type { Kind, Objects } from "../../../persistence/store/kinds.ts";
import { Tables } from "../../../persistence/store/tables.ts";
import { Transactions } from "../../../persistence/store/transaction.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import { applyStep } from "../apply.ts";
import { newStep } from "../deployments.ts";
import { stagedContent } from "../secrets.ts";
import type { Redeploy, StackObstacle } from "../../../../proto/gen/stacks.ts";

export interface DraftStep {
  readonly step: NormalizedStep;
  readonly content?: NormalizedFileVersion | undefined;
  readonly differences?: readonly string[] | undefined;
}

/** Objects processed before yielding to the event loop. */
const BATCH_SIZE = 25;
/** Tasks and most revisions are not copied, because they are numerous and do not affect the plan. */
const COPIED = [
  "cluster",
  "node",
  "network",
  "service",
  "secret",
  "config",
  "fileVersion",
  "volume",
  "backupDestination",
] as const;

interface DraftOptions {
  /** The actual cluster state. */
  readonly real: ReadTx;
  readonly deployment: NormalizedDeployment;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly listsObstacles: boolean;
  readonly ignored: readonly string[];
  readonly needsUserns?: NeedsUserns | undefined;
  readonly redeploy?: Redeploy | undefined;
  readonly refreshesData?: boolean | undefined;
}

/** Whether the caller may make this change only together with a user namespace. */
export type NeedsUserns = (change: Readonly<Record<"before" | "after", NormalizedServiceSpec>>) => boolean;

export class Draft {
  readonly stack: string;
  readonly deploymentId: string;
  readonly real: ReadTx;
  /** The cluster state after the steps simulated so far. */
  readonly view: ReadTx;
  /** The settings that the user has agreed to deploy without. */
  readonly ignored: readonly string[];
  readonly needsUserns: NeedsUserns | undefined;
  /** Set if the stack comes from a release instead of from files. */
  readonly redeploy: Redeploy | undefined;
  /** Its volumes get another stack's data, which its migrations have not seen. */
  readonly refreshesData: boolean;
  fill: DataFill | undefined;
  /** For quotas: how much data the volumes have that the deploy converts, or fills from a backup. */
  readonly dataBytes: Map<string, number> = new Map();
  readonly steps: DraftStep[] = [];
  readonly warnings: WarningText[] = [];
  /** Undefined if the first error ends the plan. */
  readonly obstacles: StackObstacle[] | undefined;
  /** The titles of the objects that the rest of the plan skips because of an obstacle. */
  readonly rejected: Set<string> = new Set();
  readonly #options: DraftOptions;
  readonly #tables = new Tables();
  readonly #transactions = new Transactions(this.#tables);
  #tried = 0;
  #ids = 0;

  constructor(options: DraftOptions) {
    this.#options = options;
    this.stack = options.deployment.stack;
    this.deploymentId = options.deployment.id;
    this.obstacles = options.listsObstacles ? [] : undefined;
    this.ignored = options.ignored;
    this.needsUserns = options.needsUserns;
    this.redeploy = options.redeploy;
    this.refreshesData = options.refreshesData === true;
    this.real = options.real;
    this.view = { ...this.#tables.reads, version: 0 };
    for (const kind of COPIED) for (const object of this.real[`${kind}s`].all()) this.#put(kind, object);
    // The rules for scaling up let a service return to the several replicas of an earlier revision.
    for (const { id } of this.real.services.all().filter(({ spec }) => belongsTo(spec, this.stack)))
      for (const revision of this.real.revisions.byService(id))
        if (!isSingleReplica(revision.spec)) this.#put("revision", revision);
    const item = this.real.trashItems.get(options.deployment.trashItemId ?? "");
    if (item === undefined) return;
    this.#put("trashItem", item);
    for (const object of this.real.trashedObjects.byStack(item.stack)) this.#put("trashedObject", object);
  }

  /** Adds a step and returns its position. */
  add(
    info: Partial<NormalizedStep>,
    more: { readonly data?: Uint8Array; readonly differences?: readonly string[] } = {},
  ): number {
    const step = newStep(this.#options.deployment.id, this.steps.length, info);
    const content = more.data === undefined ? undefined : stagedContent(step, more.data);
    this.steps.push({ step, content, differences: more.differences });
    this.#put("deploymentStep", step);
    if (content !== undefined) this.#put("fileVersion", content);
    return step.position;
  }

  /** Maps the objects without blocking the event loop. Errors are prefixed with the object's title. */
  async map<T, R>(objects: readonly T[], titleOf: (object: T) => string, action: (object: T) => R): Promise<R[]> {
    const results: R[] = [];
    for (const [index, object] of objects.entries()) {
      const subject = titleOf(object);
      try {
        if (!this.rejected.has(subject)) results.push(action(object));
      } catch (error) {
        if (!isSwarmError(error)) throw error;
        const message = `${subject}: ${error.message}`;
        if (this.obstacles === undefined) throw rewrap(error, message);
        this.obstacles.push({ subject, message, field: error.details["field"] ?? "" });
        this.rejected.add(subject);
      }
      if ((index + 1) % BATCH_SIZE === 0) await this.#options.clock.sleep(0, this.#options.signal);
    }
    return results;
  }

  /** Simulates the steps added since the last call. */
  async rehearse(): Promise<void> {
    const steps = this.steps.slice(this.#tried).map(({ step }) => step);
    this.#tried = this.steps.length;
    await this.map(steps, stepTitle, (step) => {
      const follows = step.service?.task?.placement?.follows ?? [];
      if (follows.some((name) => this.rejected.has(stepTitle({ ...step, name })))) this.rejected.add(stepTitle(step));
      else this.#apply(step);
    });
  }

  #apply(step: NormalizedStep): void {
    const tx = this.#transactions.begin({ version: 0, atMs: 0 });
    try {
      // No real name or ID has this prefix, so a reference that matches only these IDs can never match anything else.
      applyStep({ tx, deployment: this.#options.deployment, newId: () => `:${(this.#ids += 1)}` }, step);
      if (!tx.fits(Infinity, [])) throw invalid("it is too large: shorten its environment or labels");
    } catch (error) {
      this.#transactions.rollback();
      throw error;
    }
    this.#transactions.close();
  }

  #put<K extends Kind>(kind: K, object: Objects[K]): void {
    this.#tables.rows[kind].put(object.id, object);
  }
}
