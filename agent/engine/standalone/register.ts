// Builds a standalone container from its records and adds it to the index. Its name and image must already be claimed
// there.

import type { ImageConfig } from "../../container/spec/process.ts";
import { handleOf } from "../live/handle.ts";
import type { EngineDeps } from "../deps.ts";
import { connect, disconnect, rename, update } from "./modify.ts";
import { StandaloneContainer } from "./container.ts";
import { Lifecycle } from "./lifecycle.ts";
import { type Records, hasRestartPolicy } from "./records.ts";

export function registerContainer(parts: EngineDeps, records: Records, imageConfig: ImageConfig): Lifecycle {
  const kept = new StandaloneContainer(parts, records, imageConfig);
  const life = new Lifecycle(kept);
  const handle = handleOf(kept.live, {
    id: kept.id,
    view: () => kept.view(),
    start: (options) => life.start(options?.size),
    stop: (options) => life.stop(options),
    restart: (options) => life.restart(options),
    kill: (number) => life.kill(number),
    remove: (options) => life.remove(options),
    hold: (signal) => kept.hold(signal),
    rename: (name) => kept.inTurn(() => rename(kept, name)),
    connect: (place) => kept.inTurn(() => connect(kept, place)),
    disconnect: (network) => kept.inTurn(() => disconnect(kept, network)),
    update: (change) =>
      kept.inTurn(async () => {
        await update(kept, change(kept.stored.config));
        if (!hasRestartPolicy(kept.stored)) life.callOffRestart();
      }),
  });
  parts.directory.add(handle, records.stored.createdAtMs);
  return life;
}
