// Rejects a deployer's transaction that removes a part of a protected stack or overwrites its data, unless they have
// typed the stack's name. It judges the writes instead of the requests, so no handler can skip it.

import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import type { ServiceSpec } from "../../../proto/gen/specs.ts";
import { isOneOff } from "../../../proto/model/service/one-off.ts";
import { StepKind, isRemoval } from "../../../proto/model/service/stack.ts";
import { type Destruction, requireUnprotected } from "../../mechanisms/calls/protected-stacks.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { Store, StoreEvent } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { withUpdate } from "../../persistence/store/with-update.ts";
import { stackOf } from "./review.ts";

export function protectingStore(store: Store, typedNames: readonly string[]): Store {
  const update: Store["update"] = (write, origin) =>
    store.update((tx) => {
      // The transaction may itself add or remove a protection, so those from before it decide.
      const protections = tx.stackProtections.all();
      if (protections.length === 0) return write(tx);
      const byStack = (name: string): typeof protections => protections.filter(({ stack }) => stack === name);
      const mark = tx.mark();
      const result = write(tx);
      const before: ReadTx = { ...tx, stackProtections: { ...tx.stackProtections, byStack } };
      for (const event of tx.eventsSince(mark))
        for (const destruction of destructionsOf(tx, event)) requireUnprotected(before, destruction, typedNames);
      return result;
    }, origin);
  return withUpdate(store, update);
}

function destructionsOf(view: ReadTx, event: StoreEvent): readonly Destruction[] {
  const isNew = event.action === "create";
  const of = (stack: string | undefined, what: string | false | undefined): readonly Destruction[] =>
    stack === undefined || typeof what !== "string" ? [] : [{ stack, what }];
  const ofVolume = (name: string, what: string): readonly Destruction[] =>
    stacksOfVolume(view, name).map((stack) => ({ stack, what }));
  switch (event.kind) {
    case "stackProtection":
      return of(event.object.stack, event.action === "remove" && "ending the protection");
    case "deployment": {
      // A large deployment takes several transactions, and a rejection of the last would leave it half stored.
      const { fill, isRemoval: removesStack, rewind, stack } = event.object;
      const volume = rewind?.volumes[0] ?? fill?.volumes.find(({ overwrites }) => overwrites)?.name;
      return of(stack, isNew && (removesStack ? "removing it" : volume && `overwriting volume ${volume}`));
    }
    case "deploymentStep": {
      const { deploymentId, kind, name, service } = event.object;
      if (!isNew || kind !== StepKind.SERVICE) return [];
      const what = isRemoval(event.object)
        ? `removing service ${name}`
        : service && overwriteBy(service, liveServiceNamed(view, name)?.spec);
      return of(view.deployments.get(deploymentId)?.stack, what);
    }
    case "service": {
      const { pendingDelete, spec } = event.object;
      if (isOneOff(spec) || event.old?.pendingDelete === true) return [];
      return of(stackOf(spec), pendingDelete ? `removing service ${spec.name}` : overwriteBy(spec, event.old?.spec));
    }
    case "secret":
    case "config":
    case "network": {
      const { spec } = event.object;
      return of(stackOf(spec), event.action === "remove" && `removing ${event.kind} ${spec.name}`);
    }
    case "volumeJob": {
      const { volume, work } = event.object;
      return isNew && work?.$case === "remove" ? ofVolume(volume, `removing volume ${volume}`) : [];
    }
    case "volumeRestore": {
      const { overwrite, volume } = event.object;
      return isNew && overwrite ? ofVolume(volume, `overwriting volume ${volume}`) : [];
    }
    case "trashItem": {
      const { content, name, stack } = event.object;
      return of(stack, isNew && content?.$case === "backups" && `removing backups of volume ${name}`);
    }
    default:
      return [];
  }
}

/** Describes what the spec newly requests through `up -V` or `up --replace`. */
function overwriteBy({ name, task }: ServiceSpec, before: NormalizedServiceSpec | undefined): string | undefined {
  if (task?.volumeRenewal !== undefined && task.volumeRenewal !== before?.task.volumeRenewal)
    return `renewing the anonymous volumes of service ${name}`;
  const replaced = task?.container?.mounts.find(
    ({ filesChange, source }) =>
      filesChange?.replaces === true &&
      before?.task.container.mounts.some(
        (old) => old.source === source && old.filesChange?.atMs === filesChange.atMs,
      ) !== true,
  );
  return replaced && `replacing files in volume ${replaced.source}`;
}

/** A copy whose node has not reported its label yet may belong to any stack that its name starts with. */
function stacksOfVolume(view: ReadTx, volume: string): readonly string[] {
  const byPrefix = view.stackProtections.all().flatMap(({ stack }) => (volume.startsWith(`${stack}_`) ? stack : []));
  return view.volumes.byName(volume).flatMap(({ stack }) => stack ?? byPrefix);
}
