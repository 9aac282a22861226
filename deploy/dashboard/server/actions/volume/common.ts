// What the actions on a volume share. Each is one request, which the leader completes without the page.

import { invalid } from "../../../../../proto/base/errors.ts";
import { printUtc } from "../../../../../proto/base/timestamp.ts";
import { ago } from "../../../../../proto/base/units.ts";
import type { VolumeCopy } from "../../../../../proto/gen/volumes.ts";
import { currentAmong } from "../../../../../proto/model/volume/current.ts";
import { checkVolumeName } from "../../../../../proto/model/volume/volume.ts";
import { readSnapshot } from "../../../../client/follow.ts";
import type { OnProgress, OperationClient } from "../../../../client/operation.ts";
import { type JobProgress, jobLine } from "../../../../client/operations/volume/backup.ts";
import type { VolumeAction } from "../../../api/volumes.ts";
import { type Fields, text } from "../fields.ts";
import type { ActionContext, ActionHandler } from "../handler.ts";

export type VolumeHandler<Kind> = ActionHandler<Extract<VolumeAction, { readonly kind: Kind }>>;

export function parseVolume(fields: Fields): Pick<VolumeAction, "node" | "volume"> {
  const volume = text(fields["volume"], "volume");
  // An empty name would mean the cluster's state.
  checkVolumeName(volume);
  return { volume, node: text(fields["node"], "node") };
}

export function flags(values: Readonly<Record<string, string>>): readonly string[] {
  return Object.entries(values).flatMap(([name, value]) => (value === "" ? [] : `--${name}=${value}`));
}

export async function readCopies(client: OperationClient, names: readonly string[]): Promise<readonly VolumeCopy[]> {
  const changes = await readSnapshot(client, ["volume"]);
  return changes.flatMap(({ object }) =>
    object?.$case === "volume" && names.includes(object.value.name) ? object.value : [],
  );
}

/** The current copy that the action applies to. Its `node` is an ID, and is needed if there are several. */
export function chosenCopy(copies: readonly VolumeCopy[], { node, volume }: VolumeAction): VolumeCopy | undefined {
  const [copy, ...others] = currentAmong(copies).filter(({ nodeId }) => node === "" || nodeId === node);
  if (others.length > 0) throw invalid(`several nodes have their own volume ${volume}: choose one`);
  if (copy === undefined && node !== "")
    throw invalid(`that node has no current copy of volume ${volume}: choose another`);
  return copy;
}

export function jobReporter({ print, status }: ActionContext): OnProgress<JobProgress> {
  return (event) => {
    if (event.kind === "warning") print(event.message);
    else if (event.kind === "job") status([jobLine(event)].filter((line) => line !== ""));
  };
}

/** "2026-05-01T03:00:00Z (2 hours ago)". It changes with time, so it must not be part of a plan's changes. */
export function sinceText(atMs: number, client: OperationClient): string {
  return `${printUtc(atMs)} (${ago(atMs, client.now()).toLowerCase()})`;
}
