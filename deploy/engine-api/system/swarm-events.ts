// While this node is a manager, the cluster's changes are among the machine's events. What changed while there was no leader to watch is
// found by comparing.

import type { EngineEvent } from "../../../agent/index.ts";
import { AssertionError } from "../../../proto/base/assert.ts";
import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { StoreChange_Action } from "../../../proto/gen/control.ts";
import { type Outline, differences, outlineOf } from "../../docker/outline.ts";
import type { Backend } from "../route.ts";

/** A leader of version 0.1 refuses to be asked for more. */
const FIRST_KINDS = ["service", "node", "network"];
const KINDS = [...FIRST_KINDS, "secret", "config"];
const RETRY_MS = 500;

export class SwarmEvents {
  readonly #backend: Backend;
  readonly #known = new Map<string, Outline>();
  /** What was made before is no news. */
  #sinceMs: number;

  constructor(backend: Backend) {
    this.#backend = backend;
    this.#sinceMs = backend.clock.now();
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger, role } = this.#backend;
    let kinds = KINDS;
    while (!signal.aborted) {
      try {
        if (role() === "manager") await this.#watch(kinds, signal);
      } catch (error) {
        if (error instanceof AssertionError) throw error;
        kinds = isSwarmError(error, "InvalidArgument") ? FIRST_KINDS : KINDS;
        logger.debug("the cluster's events are interrupted", { error: errorText(error) });
      }
      if (role() !== "manager") {
        this.#known.clear();
        this.#sinceMs = clock.now();
      }
      // It rejects only when the daemon stops.
      await clock.sleep(RETRY_MS, signal).catch(() => undefined);
    }
  }

  async #watch(kinds: readonly string[], signal: AbortSignal): Promise<void> {
    const request = { kinds, serviceId: "", includePresent: true };
    let missing: Map<string, Outline> | undefined = new Map(this.#known);
    for await (const { changes } of this.#backend.control.watch(request, { caller: { kind: "local" }, signal })) {
      for (const { action, object } of changes) {
        const outline = outlineOf(object);
        if (outline === undefined) continue;
        const isOld = missing?.delete(outline.id) === false && outline.createdAtMs < this.#sinceMs;
        if (isOld) this.#known.set(outline.id, outline);
        else if (action === StoreChange_Action.REMOVE || outline.isRemoved) this.#remove(outline);
        else this.#put(outline);
      }
      if (changes.length > 0) continue;
      // That was all that is present.
      missing?.forEach((outline) => this.#remove(outline));
      missing = undefined;
    }
  }

  #put(after: Outline): void {
    const before = this.#known.get(after.id);
    this.#known.set(after.id, after);
    if (before === undefined) this.#publish("create", after);
    else if (before.version !== after.version) this.#publish("update", after, differences({ before, after }));
  }

  #remove(outline: Outline): void {
    if (this.#known.delete(outline.id)) this.#publish("remove", outline);
  }

  #publish(action: string, { type, id, name }: Outline, more: EngineEvent["attributes"] = {}): void {
    this.#backend.machine.engine.events.publish({ type, action, id, scope: "swarm", attributes: { name, ...more } });
  }
}
