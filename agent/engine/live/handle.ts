// Builds the handle that callers use, from the owner-specific methods and those common to all containers.

import type { EngineContainer } from "../types.ts";
import type { LiveContainer } from "./live.ts";

type Common =
  | "pause"
  | "pauseBriefly"
  | "lendFreezer"
  | "unpause"
  | "wait"
  | "attach"
  | "resize"
  | "logs"
  | "createExec"
  | "running"
  | "publish";

export function handleOf(live: LiveContainer, own: Omit<EngineContainer, Common>): EngineContainer {
  return {
    ...own,
    pause: () => live.pause(),
    pauseBriefly: () => live.pauseBriefly(),
    lendFreezer: () => live.lendFreezer(),
    unpause: () => live.unpause(),
    wait: (condition, signal) => live.wait(condition, signal),
    attach: (options) => live.attach(options),
    resize: (size) => Promise.try(() => live.resize(size)),
    logs: (options, signal) => live.logs(options, signal),
    createExec: (config) => live.createExec(config),
    running: () => live.running,
    publish: (action, attributes) => live.publish(action, attributes),
  };
}
