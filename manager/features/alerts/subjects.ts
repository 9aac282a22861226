// Finds the objects that an alert check applies to, and those that a change affects.

import type { AlertCheck } from "../../mechanisms/registration/alert-check.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { sizedOptionsOf } from "../../../proto/model/volume/sized.ts";
import { suggestsCrashLoop } from "../../../proto/model/monitoring/conditions.ts";

interface Subject {
  readonly type: AlertCheck["objectType"];
  readonly id: string;
}

export function subjectsOf(view: ReadTx, { objectType, subjects }: AlertCheck): ReadonlySet<string> {
  return new Set(subjects?.(view) ?? STORED[objectType]?.(view));
}

const STORED: Partial<Record<AlertCheck["objectType"], (view: ReadTx) => readonly string[]>> = {
  cluster: (view) => ids(view.clusters.all()),
  node: (view) => ids(view.nodes.all()),
  service: (view) => ids(view.services.all()),
  certificate: (view) => ids(view.certificates.all()),
  destination: (view) => ids(view.backupDestinations.all()),
  stack: (view) => view.deployments.all().map(({ stack }) => stack),
  backup: (view) => ids(view.backupStates.all()),
  volume: (view) => [
    ...view.volumes.all().map(({ name }) => name),
    ...view.restoreTests.all().map(({ volume }) => volume),
  ],
};

function ids(objects: readonly { readonly id: string }[]): readonly string[] {
  return objects.map(({ id }) => id);
}

/** Returns the objects that must be rechecked after a change. */
export function affectedObjects({ kind, object }: StoreEvent): readonly Subject[] {
  const volume = (id: string): Subject => ({ type: "volume", id });
  if (kind === "cluster" || kind === "node" || kind === "certificate") return [{ type: kind, id: object.id }];
  if (kind === "service") {
    const sized = object.spec.task.container.mounts.filter((mount) => sizedOptionsOf(mount) !== undefined);
    return [{ type: kind, id: object.id }, ...sized.map(({ source }) => volume(source))];
  }
  if (kind === "backupDestination") return [{ type: "destination", id: object.id }];
  if (kind === "deployment") return [{ type: "stack", id: object.stack }];
  if (kind === "task") return suggestsCrashLoop(object) ? [{ type: "service", id: object.serviceId }] : [];
  if (kind === "backupState") return [{ type: "backup", id: object.id }];
  if (kind === "restoreTest") return [volume(object.volume)];
  if (kind === "volume") return [volume(object.name)];
  return kind === "volumeMove" ? object.volumes.map(volume) : [];
}
