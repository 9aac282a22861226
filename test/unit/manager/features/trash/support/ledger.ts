// The model of what the trash owes its users. It compares the data before and after each command, so it shares no rule
// with the managers, and also notices what a command destroys by mistake.

import { currentVersion } from "../../../../../../manager/mechanisms/secret-store/stored.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { STACKS, type UndoCluster, stackOf } from "./undo-cluster.ts";

export const DAY_MS = 86_400_000;

export interface Datum {
  readonly kind: "backup" | "secret" | "service" | "variable" | "volume";
  readonly stack: string;
  /** For a backup, the name of its volume. */
  readonly name: string;
  /** For a backup its ID, and for a service its image. */
  readonly value: string;
}

export interface Loss extends Datum {
  readonly command: string;
  /** When the command began and ended. */
  readonly fromMs: number;
  readonly toMs: number;
  /** It must be restorable until then. */
  untilMs: number;
}

export class Ledger {
  periodMs: number = 3 * DAY_MS;
  /** The stacks that were created with an expiry, whose services are exempt. */
  readonly previews: Set<string> = new Set();
  #losses: readonly Loss[] = [];
  readonly #cluster: UndoCluster;

  constructor(cluster: UndoCluster) {
    this.#cluster = cluster;
  }

  /** Those that are still owed, oldest first. */
  get losses(): readonly Loss[] {
    return this.#losses.filter(({ untilMs }) => this.#cluster.nowMs < untilMs);
  }

  /** Including those whose period has ended. */
  get everLost(): readonly Loss[] {
    return this.#losses;
  }

  /** Runs one command, and records what is gone or back afterwards, even if it fails. */
  async track<T>(command: string, run: () => Promise<T>): Promise<T> {
    const cluster = this.#cluster;
    await cluster.pass(1_000);
    const [before, fromMs] = [await this.existing(), cluster.nowMs];
    try {
      return await run();
    } finally {
      const after = await this.existing();
      const hasServices = (data: readonly Datum[], stack: string): boolean =>
        data.some((each) => each.kind === "service" && each.stack === stack);
      const gone = before.flatMap((datum): Loss[] => {
        const isWithStack = hasServices(before, datum.stack) && !hasServices(after, datum.stack);
        // The releases, not the trash, keep the services of a stack that stays.
        if (includes(after, datum) || (datum.kind === "service" && !isWithStack)) return [];
        return [{ ...datum, command, fromMs, toMs: cluster.nowMs, untilMs: fromMs + this.periodMs }];
      });
      const owed = this.#losses.filter((loss) => !includes(after, loss) || this.#isOnLoan(loss));
      this.#losses = [...owed, ...gone.filter((loss) => !(this.#isOnLoan(loss) && includes(owed, loss)))];
    }
  }

  /** For what was restored under another name, or purged. */
  release(isSettled: (loss: Loss) => boolean): void {
    this.#losses = this.#losses.filter((loss) => !isSettled(loss));
  }

  setPeriod(periodMs: number): void {
    this.periodMs = periodMs;
    for (const loss of this.#losses) loss.untilMs = Math.min(loss.untilMs, loss.fromMs + periodMs);
  }

  /** Everything that users can reach without the trash. */
  async existing(): Promise<readonly Datum[]> {
    const cluster = this.#cluster;
    const { view } = cluster;
    const data: Datum[] = [];
    const add = (kind: Datum["kind"], name: string, value: string | undefined, stack = stackOf(name)): void => {
      if (value !== undefined) data.push({ kind, name, value, stack });
    };
    for (const { copy } of cluster.activeCopies()) add("volume", copy.name, copy.content);
    for (const { id, volume } of cluster.listed) add("backup", volume, id);
    for (const secret of view.secrets.all())
      add("secret", secret.spec.name, Buffer.from(currentVersion(view, secret)?.data ?? []).toString());
    for (const { pendingDelete, spec } of view.services.all())
      if (!pendingDelete && !this.previews.has(stackOf(spec.name)))
        add("service", spec.name, spec.task.container.image);
    const { api } = cluster;
    for (const stack of STACKS) {
      const { variables } = await api.getStackVariables({ stack, from: "" }, LOCAL);
      for (const [name, value] of Object.entries(variables?.values ?? {})) add("variable", name, value, stack);
    }
    return data;
  }

  /** A secret or variable that is restored into a preview keeps the period of its first removal. */
  #isOnLoan({ kind, stack }: Datum): boolean {
    return this.previews.has(stack) && (kind === "secret" || kind === "variable");
  }
}

export function includes(data: readonly Datum[], { kind, name, value }: Datum): boolean {
  return data.some((each) => each.kind === kind && each.name === name && each.value === value);
}
