// Converts a plain volume to one with a size, by adding the option to the mounts of the service that writes to it.

import { notFound, preconditionError } from "../../../../proto/base/errors.ts";
import type { ClusterVolume } from "../../../../proto/gen/volumes.ts";
import { type StatsMessage, StatsRequest } from "../../../../proto/gen/figures.ts";
import { type Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { sizeOption, sizedOptions } from "../../../../proto/model/volume/sized.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { convertibleMountOf } from "../../queries/plain-volumes.ts";
import { aggregateStats } from "../../queries/stats.ts";
import { type ServiceProgress, currentService } from "../service/change.ts";
import { updateService } from "../service/update.ts";

const GB = 2 ** 30;
const USUAL_BYTES = 10 * GB;
const STATS = StatsRequest.create({ recent: true });

export interface Conversion {
  readonly service: string;
  /** The source of the service's mounts, which may be a template. */
  readonly source: string;
  /** The value of the option. */
  readonly size: string;
}

/** Throws FailedPrecondition if no service can convert the volume. */
export async function planConversion(
  client: OperationClient,
  { size, volume }: { readonly volume: string; readonly size?: string | undefined },
): Promise<Conversion> {
  if (size !== undefined) sizedOptions({ size });
  const request = { filters: [{ key: "name", values: [volume] }], sizes: size === undefined };
  const listed = await collectPages((await client.control()).listClusterVolumes(request, { signal: client.signal }));
  const copies = listed.volumes.filter(({ name }) => name === volume);
  if (copies.length === 0) throw notFound(`no node has volume ${volume}: see "tsswarm volume ls --cluster"`);
  for (const copy of copies)
    for (const service of copy.homeOf.filter((name) => copy.users.includes(name))) {
      const mount = convertibleMountOf(await currentService(client, service), volume);
      if (mount !== undefined) return { service, source: mount.source, size: size ?? (await sizeFor(client, copy)) };
    }
  throw preconditionError(
    `cannot convert volume ${volume}: it must have no options yet, and be mounted by name in a service with a single replica that writes to it`,
  );
}

export async function convertVolume(
  client: OperationClient,
  { service: ref, size, source }: Conversion,
  onProgress: OnProgress<ServiceProgress>,
): Promise<void> {
  const sized = (mount: Mount): Mount =>
    mount.type === Mount_Type.VOLUME && mount.source === source ? { ...mount, volumeOptions: { size } } : mount;
  const edit = (spec: NormalizedServiceSpec): NormalizedServiceSpec =>
    withMounts(spec, spec.task.container.mounts.map(sized));
  await updateService(client, { ref, edit, resolveImage: "never" }, onProgress);
}

/** The space is allocated at once, so a small disk gets less than the usual size. Snapshots need room beside the data. */
async function sizeFor(client: OperationClient, { name, nodeId, sizeBytes }: ClusterVolume): Promise<string> {
  if (sizeBytes === undefined) throw preconditionError(`cannot measure volume ${name}: choose a size with --size`);
  const messages: StatsMessage[] = [];
  for await (const message of (await client.control()).stats(STATS, { signal: client.signal })) messages.push(message);
  const usage = aggregateStats(messages, STATS).nodes.find(({ node }) => node?.id === nodeId)?.usage;
  const freeBytes = usage === undefined ? Infinity : usage.diskBytes - usage.diskUsedBytes;
  const bytes = Math.max(GB, 2 * sizeBytes, Math.min(USUAL_BYTES, freeBytes / 4));
  return sizeOption(Math.ceil(bytes / GB) * GB);
}
