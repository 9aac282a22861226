// Lists what a reboot would stop or delete on this node that the managers do not know about.

import { opendir } from "node:fs/promises";
import { unlessMissing } from "../../proto/base/disk.ts";
import type { AnonymousVolume, StreamFrame } from "../../proto/gen/streams.ts";
import { ANONYMOUS_LABEL } from "../../proto/model/volume/volume.ts";
import type { Engine } from "./types.ts";

export async function* serveWorkloads(engine: Pick<Engine, "list">): AsyncGenerator<StreamFrame> {
  const running = engine
    .list()
    .map((container) => container.view())
    .filter(({ state }) => state.status === "running" || state.status === "paused");
  const anonymousVolumes: AnonymousVolume[] = [];
  for (const view of running) {
    const serviceId = view.config.container.labels["com.docker.swarm.service.id"];
    if (view.owner !== "task" || serviceId === undefined) continue;
    for (const { mount, path } of view.mounts)
      if (ANONYMOUS_LABEL in mount.volumeLabels && (await hasFiles(path)))
        anonymousVolumes.push({ serviceId, target: mount.target });
  }
  const containers = running.filter(({ owner }) => owner === "person").map(({ name }) => name);
  yield { frame: { $case: "workloads", value: { containers, anonymousVolumes } } };
}

async function hasFiles(path: string): Promise<boolean> {
  await using dir = await opendir(path).catch(unlessMissing);
  return dir !== undefined && (await dir.read()) !== null;
}
