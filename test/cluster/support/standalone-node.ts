// A lab with one standalone node, the demo images and a Docker API client.

import { demoImage } from "../../../deploy/lab/demo-image.ts";
import { loadImage } from "../../../deploy/lab/cluster.ts";
import { nodeOf, labNodePaths } from "../../../deploy/lab/lab.ts";
import { startNodes } from "../../../deploy/lab/up-down.ts";
import { ApiClient } from "../../support/servers/api-client.ts";
import { bound } from "./timeouts.ts";
import { type TestLab, openTestLab } from "./test-lab.ts";

export interface StandaloneNode {
  /** Its node is "m1". */
  readonly lab: TestLab;
  readonly api: ApiClient;
}

export async function openStandaloneNode(name: string): Promise<StandaloneNode> {
  const lab = await openTestLab({
    name,
    workers: 0,
    up: async (plan) => {
      await startNodes(plan, bound());
      await loadImage(plan, nodeOf(plan, "m1"), demoImage(), bound());
    },
  });
  return { lab, api: new ApiClient(labNodePaths(lab.lab.name, "m1").socket) };
}
