// GET /system/df. Measures only the requested types, because large volumes are slow to measure.

import { type AgentComponents, volumeMessage } from "../../../../agent/index.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import type { JsonObject } from "../../../docker/json/value.ts";
import { imageSummaryJson } from "../../../docker/json/image.ts";
import { volumeJson } from "../../../docker/json/volume.ts";
import { sizedSummaries } from "../containers/list.ts";
import { json } from "../server/response.ts";
import type { CheckedRoute } from "../route.ts";

const KINDS = ["container", "image", "volume", "build-cache"];

export const diskUsage: CheckedRoute<"GET /system/df"> = async ({ query, signal, version }, backend) => {
  const { components } = backend;
  const requested = query.strings("type");
  const unknown = requested.find((kind) => !KINDS.includes(kind));
  if (unknown !== undefined) throw invalid(`unknown object type: ${unknown}; valid types are ${KINDS.join(", ")}`);
  const wants = (kind: string): boolean => requested.length === 0 || requested.includes(kind);
  const views = components.engine.list().map((container) => container.view());
  return json({
    ...(wants("image") ? await imageUsage(components, version) : { LayersSize: 0, Images: null }),
    Containers: wants("container") ? await sizedSummaries(views, backend, signal) : null,
    Volumes: wants("volume") ? await volumeUsage(components, signal) : null,
    BuildCache: wants("build-cache") ? await (await import("../build/classic/cache.ts")).cacheUsage(backend) : null,
  });
};

async function imageUsage({ images }: AgentComponents, version: number): Promise<JsonObject> {
  const usage = await images.usage();
  const byId = new Map(usage.images.map((image) => [image.id, image]));
  const summaries = (await images.list()).map((image) => {
    const { sharedBytes = 0, sizeBytes = 0 } = byId.get(image.id) ?? {};
    return {
      ...imageSummaryJson({ ...image, sizeBytes }, version),
      SharedSize: sharedBytes,
      Containers: image.containers,
    };
  });
  return { LayersSize: usage.sizeBytes, Images: summaries };
}

async function volumeUsage({ volumes }: AgentComponents, signal: AbortSignal): Promise<JsonObject[]> {
  const all: JsonObject[] = [];
  for (const volume of volumes.list()) {
    const message = volumeMessage(volume);
    const usage = { Size: await volumes.sizeBytes(volume, signal), RefCount: message.containers };
    all.push({ ...(volumeJson(message) as JsonObject), UsageData: usage });
  }
  return all;
}
