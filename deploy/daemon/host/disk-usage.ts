// Reports the disk usage of images, containers, volumes and the trash. Results are streamed, because large volumes are slow to
// measure.

import {
  type AgentComponents,
  containerUsage,
  directoryBytes,
  retainedVolumes,
  volumeMessage,
} from "../../../agent/index.ts";
import { writableTree } from "../../../native/index.ts";
import { type ContainerUsage, DiskUsageResponse, ImageUsage } from "../../../proto/gen/local.ts";
import { batchesOf } from "../../../proto/rpc/pages.ts";

export async function* diskUsage(
  { engine, executor, files, images, logs, storage, volumeReporter, volumes }: AgentComponents,
  signal: AbortSignal,
): AsyncGenerator<DiskUsageResponse> {
  // Without a session there may be no leader, and a report of disk usage does not wait for one.
  const usage = await images.usage(volumeReporter.isConnected ? await images.retained(signal) : undefined);
  const { reclaimableBytes, sizeBytes } = usage;
  yield DiskUsageResponse.create({ imagesBytes: sizeBytes, imagesReclaimableBytes: reclaimableBytes });
  const byId = new Map(usage.images.map((image) => [image.id, image]));
  const all = (await images.list()).map((image) => {
    const { sharedBytes = 0, sizeBytes: size = 0 } = byId.get(image.id) ?? {};
    return { image, sizeBytes: size, sharedBytes };
  });
  const empty = DiskUsageResponse.create();
  for (const page of batchesOf(all, ImageUsage)) yield { ...empty, images: page };
  const views = new Map(engine.list().map((container) => [container.id, container.view()]));
  const withTree = async (container: ContainerUsage): Promise<ContainerUsage> => {
    const view = views.get(container.id);
    if (view === undefined || storage.trees === undefined) return container;
    // A snapshot takes space only for its changes, but a copy for all files.
    const bytes =
      storage.name === "vfs" ? directoryBytes(writableTree(view.dir), signal) : files.writtenBytes(view, signal);
    return { ...container, sizeBytes: container.sizeBytes + (await bytes) };
  };
  for await (const container of executor.usage(signal)) yield { ...empty, containers: [await withTree(container)] };
  for (const view of views.values()) {
    if (view.owner === "task") continue;
    const container = await containerUsage(
      { ...view, logDir: logs.dirOf(view.id), spec: view.config.container, isRunning: view.state.pid !== 0 },
      signal,
    );
    yield { ...empty, containers: [await withTree(container)] };
  }
  const retained = await retainedVolumes({ cluster: volumeReporter, volumes }, signal);
  for (const volume of volumes.list()) {
    const size = await volumes.sizeBytes(volume, signal);
    yield {
      ...empty,
      volumes: [{ volume: volumeMessage(volume), sizeBytes: size, isRetained: retained.has(volume.name) }],
    };
  }
  const trashCount = volumes.trash.list().length;
  if (trashCount > 0) yield { ...empty, trashCount, trashBytes: await volumes.trashBytes(signal) };
}
