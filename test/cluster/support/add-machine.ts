// Adds a fresh host to a lab, outside its cluster.

import { untilUp } from "../../../deploy/lab/cluster.ts";
import { type LabNode, saveLab } from "../../../deploy/lab/lab.ts";
import { connectNode } from "../../../deploy/lab/network.ts";
import { startDaemon } from "../../../deploy/lab/process.ts";
import { bound } from "./timeouts.ts";
import type { TestLab } from "./test-lab.ts";

/** The host's daemon runs but has joined no cluster. It is torn down with the lab. */
export async function addMachine(
  lab: TestLab,
  name: string,
  change: { readonly advertised: boolean } = { advertised: true },
): Promise<LabNode> {
  const node: LabNode = { name, role: "worker", address: `10.77.0.${21 + lab.lab.nodes.length}` };
  const wider = { ...lab.lab, nodes: [...lab.lab.nodes, node] };
  // Save first, so that teardown finds the host.
  await saveLab(wider);
  lab.adopt(wider);
  await connectNode(wider, node, bound());
  await startDaemon(wider, change.advertised ? node : { ...node, address: "" });
  await untilUp(wider, node, bound());
  return node;
}
