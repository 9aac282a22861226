// GET /system/df. Measures only the requested types, because large volumes are slow to measure.

import { retainedVolumes, volumeMessage } from "../../../../agent/index.ts";
import { sum } from "../../../../proto/base/arrays.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import { imageSummaryJson } from "../../../docker/json/image.ts";
import type { BuildCacheRecord } from "../../../docker/json/responses.ts";
import type { JsonObject } from "../../../docker/json/value.ts";
import { volumeJson } from "../../../docker/json/volume.ts";
import { sizedSummaries } from "../containers/list.ts";
import { isRunning } from "../containers/state-json.ts";
import type { Backend, CheckedRoute } from "../route.ts";
import type { ApiRequest } from "../server/request.ts";
import { json } from "../server/response.ts";

const KINDS = ["container", "image", "volume", "build-cache"];

interface Usage<Item = object> {
  readonly ActiveCount: number;
  readonly TotalCount: number;
  readonly Reclaimable: number;
  readonly TotalSize: number;
  readonly Items: readonly Item[];
}

/** API 1.52 adds totals for each type. With `verbose`, the items move there from the lists. */
export const diskUsage: CheckedRoute<"GET /system/df"> = async (request, backend) => {
  const { query, version } = request;
  const requested = query.strings("type");
  const unknown = requested.find((kind) => !KINDS.includes(kind));
  if (unknown !== undefined) throw invalid(`unknown object type: ${unknown}; valid types are ${KINDS.join(", ")}`);
  const isVerbose = version >= 52 && query.strictBoolean("verbose");
  const wants = (kind: string): boolean => requested.length === 0 || requested.includes(kind);
  const usages = {
    ImageUsage: wants("image") ? await imageUsage(request, backend) : undefined,
    ContainerUsage: wants("container") ? await containerUsage(request, backend) : undefined,
    VolumeUsage: wants("volume") ? await volumeUsage(request, backend) : undefined,
    BuildCacheUsage: wants("build-cache") ? await buildCacheUsage(backend) : undefined,
  };
  const lists = {
    LayersSize: usages.ImageUsage?.TotalSize ?? 0,
    Images: usages.ImageUsage?.Items ?? null,
    Containers: usages.ContainerUsage?.Items ?? null,
    Volumes: usages.VolumeUsage?.Items ?? null,
    BuildCache: usages.BuildCacheUsage?.Items ?? null,
  };
  const totals = Object.entries(usages).map(([key, usage]) => [key, usage && { ...usage, Items: undefined }] as const);
  return json({ ...(!isVerbose && lists), ...(version >= 52 && (isVerbose ? usages : Object.fromEntries(totals))) });
};

function usageOf<Item>(
  Items: readonly Item[],
  measure: (item: Item, index: number) => { readonly bytes: number; readonly isActive: boolean },
): Usage<Item> {
  const all = Items.map(measure);
  const unused = all.filter(({ isActive }) => !isActive);
  const size = (some: typeof all): number => sum(some.map(({ bytes }) => Math.max(0, bytes)));
  return {
    ActiveCount: all.length - unused.length,
    TotalCount: all.length,
    Reclaimable: size(unused),
    TotalSize: size(all),
    Items,
  };
}

async function imageUsage({ version }: ApiRequest, { components: { images } }: Backend): Promise<Usage> {
  const usage = await images.usage();
  const byId = new Map(usage.images.map((image) => [image.id, image]));
  const Items = (await images.list()).map((image) => {
    const { sharedBytes = 0, sizeBytes = 0 } = byId.get(image.id) ?? {};
    return { ...imageSummaryJson({ ...image, sizeBytes }, version), SharedSize: sharedBytes };
  });
  const ActiveCount = usage.images.filter(({ containers }) => containers > 0).length;
  return {
    ActiveCount,
    TotalCount: Items.length,
    Reclaimable: usage.reclaimableBytes,
    TotalSize: usage.sizeBytes,
    Items,
  };
}

async function containerUsage(request: ApiRequest, backend: Backend): Promise<Usage> {
  const views = backend.components.engine.list().map((container) => container.view());
  const running = new Set(views.filter(({ state }) => isRunning(state)).map(({ id }) => id));
  const summaries = await sizedSummaries(views, backend, request);
  return usageOf(summaries, ({ Id, SizeRw = 0 }) => ({ bytes: SizeRw, isActive: running.has(Id) }));
}

async function volumeUsage({ signal }: ApiRequest, { components }: Backend): Promise<Usage> {
  const { volumeReporter: cluster, volumes } = components;
  const listed = volumes.list();
  const all = await Array.fromAsync(listed, async (volume) => {
    const message = volumeMessage(volume);
    const UsageData = { Size: await volumes.sizeBytes(volume, signal), RefCount: message.containers };
    return { ...(volumeJson(message) as JsonObject), UsageData };
  });
  const retained = await retainedVolumes({ cluster, volumes }, signal);
  return usageOf(all, ({ UsageData }, index) => ({
    bytes: UsageData.Size,
    isActive: UsageData.RefCount > 0 || retained.has(listed[index]?.name ?? ""),
  }));
}

async function buildCacheUsage(backend: Backend): Promise<Usage<BuildCacheRecord>> {
  const records = await (await import("../build/classic/cache.ts")).cacheUsage(backend);
  return usageOf(records, ({ InUse, Shared, Size }) => ({ bytes: Shared ? 0 : Size, isActive: InUse }));
}
