// The field table for a task's resource limits and reservations. table.ts explains the columns.

import { Resources } from "../gen/specs.ts";
import type { Section } from "./table.ts";
import { inTask } from "./task-part.ts";

const LIMITS_ROWS = {
  nanoCpus: {
    type: "cpus",
    flag: "--limit-cpu <decimal>",
    help: "Limit CPUs",
    docker: "NanoCPUs",
    compose: "custom",
    pretty: "CPU",
  },
  memoryBytes: { type: "bytes", flag: "custom", docker: "MemoryBytes", compose: "custom", pretty: "Memory" },
  memorySwapBytes: { flag: "custom", docker: "parent", compose: "custom", pretty: "custom" },
  memorySwappiness: {
    type: "integer",
    range: [0, 100],
    flag: "custom",
    docker: "parent",
    compose: "mem_swappiness",
    pretty: "Swappiness",
  },
  pids: {
    type: "integer",
    range: [-1, 4_194_304],
    flag: "custom",
    docker: "custom",
    compose: "custom",
    pretty: "Pids",
  },
  inheritsPids: { flag: null, docker: null, compose: null, pretty: null },
  // The managers reject it. It is read so that it is not dropped silently.
  generic: { flag: null, docker: "custom", compose: null, pretty: null },
} as const;

const RESERVATIONS_ROWS = {
  nanoCpus: {
    type: "cpus",
    flag: "--reserve-cpu <decimal>",
    help: "Reserve CPUs",
    docker: "NanoCPUs",
    compose: "deploy.resources.reservations.cpus",
    pretty: "CPU",
  },
  memoryBytes: {
    type: "bytes",
    flag: "--reserve-memory <bytes>",
    help: "Reserve memory (e.g. 512m, 2g)",
    docker: "MemoryBytes",
    compose: "custom",
    pretty: "Memory",
  },
  memorySwapBytes: { flag: null, docker: null, compose: null, pretty: null },
  memorySwappiness: { flag: null, docker: null, compose: null, pretty: null },
  inheritsPids: { flag: null, docker: null, compose: null, pretty: null },
  // The managers reject it. It is read so that it is not dropped silently.
  pids: { flag: null, docker: "custom", compose: null, pretty: null },
  generic: { flag: "custom", docker: "custom", compose: "custom", pretty: "custom" },
} as const;

export const LIMITS: Section<Resources, typeof LIMITS_ROWS> = {
  rows: LIMITS_ROWS,
  empty: Resources.create(),
  ...inTask("limits"),
};

export const RESERVATIONS: Section<Resources, typeof RESERVATIONS_ROWS> = {
  rows: RESERVATIONS_ROWS,
  empty: Resources.create(),
  ...inTask("reservations"),
};
