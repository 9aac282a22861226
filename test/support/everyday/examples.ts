// The sequences that run both on real daemons and on the model. Real commands take seconds, so these are short.

import type { Sequence } from "./sequences.ts";

export const EXAMPLES: Readonly<Record<string, Sequence>> = {
  "a service with a host path": {
    tool: "service",
    mounts: ["host path"],
    sharing: "single-copy",
    steps: [
      { command: "deploy" },
      { command: "copy the command" },
      { command: "boot without the disk" },
      { command: "scale", replicas: 2 },
      { command: "scale", replicas: 0 },
      { command: "crowd" },
      { command: "run with volumes" },
      { command: "scale", replicas: 1 },
      { command: "run" },
      { command: "drain", isDetached: true },
    ],
  },
  "a stack with an image's VOLUME and a per-slot volume": {
    tool: "stack",
    mounts: ["image's VOLUME", "per-slot volume"],
    sharing: "per-node",
    steps: [
      { command: "deploy" },
      { command: "bad update" },
      { command: "update" },
      { command: "scale", replicas: 2 },
      { command: "roll back" },
      { command: "down" },
      { command: "deploy" },
    ],
  },
  "a project with a bound directory, a bound file and a volume": {
    tool: "up",
    mounts: ["bound directory", "bound file", "named volume"],
    sharing: "single-copy",
    steps: [{ command: "deploy" }, { command: "drain with volumes" }, { command: "down" }, { command: "deploy" }],
  },
};
