// The field table for a task's placement. table.ts explains the columns.

import { Placement } from "../gen/specs.ts";
import type { Section } from "./table.ts";
import { inTask } from "./task-part.ts";

const PLACEMENT_ROWS = {
  constraints: {
    type: "strings",
    flag: "custom",
    docker: "Constraints",
    compose: "deploy.placement.constraints",
    pretty: "Constraints",
  },
  preferences: { flag: "custom", docker: "custom", compose: "custom", pretty: "custom" },
  maxReplicasPerNode: {
    type: "integer",
    flag: "--replicas-max-per-node <uint>",
    help: "Maximum number of tasks per node (default 0 = unlimited)",
    docker: "MaxReplicas",
    compose: "custom",
    pretty: "Max Replicas Per Node",
  },
  platforms: {
    type: "platforms",
    flag: "--platform <list>",
    help: "Only run tasks on nodes with one of these platforms (os/arch)",
    item: "an allowed node platform (os/arch)",
    docker: "custom",
    compose: "x-tsswarm.platform",
    pretty: "Platforms",
  },
  // The image lookup sets it. Docker's JSON has one list for both kinds of platforms.
  imagePlatforms: { flag: null, docker: "custom", compose: null, pretty: null },
  strategy: {
    type: "strategy",
    flag: "--strategy <string>",
    help: 'Placement strategy ("spread", "binpack") (default "spread")',
    docker: "Strategy",
    outputOnly: true,
    compose: "x-tsswarm.strategy",
    pretty: "Strategy",
  },
  affinities: {
    type: "affinities",
    flag: "--affinity <list>",
    help: "Place tasks on nodes that run, or do not run, another service (service==NAME, service!=NAME, service.labels.KEY==VALUE)",
    item: "an affinity rule (service==NAME, service!=NAME)",
    docker: "Affinities",
    outputOnly: true,
    compose: "x-tsswarm.affinity",
    pretty: "Affinities",
  },
  // `tsswarm up` sets it, for `network_mode: service:` and `volumes_from`.
  follows: { flag: null, docker: null, compose: null, pretty: null },
  // `tsswarm up` sets it, for services that need one host.
  beside: { flag: null, docker: null, compose: null, pretty: null },
} as const;

export const PLACEMENT: Section<Placement, typeof PLACEMENT_ROWS> = {
  rows: PLACEMENT_ROWS,
  empty: Placement.create(),
  ...inTask("placement"),
};
