// One more machine beside a lab's cluster, as somebody gets who buys one.

import { untilUp } from "../../../deploy/lab/cluster.ts";
import { type LabNode, saveLab } from "../../../deploy/lab/lab.ts";
import { connectNode } from "../../../deploy/lab/network.ts";
import { startDaemon } from "../../../deploy/lab/process.ts";
import { bound } from "./timeouts.ts";
import type { TestLab } from "./test-lab.ts";

/** Its daemon runs and belongs to nothing. It is taken down with the lab. */
export async function addMachine(
  lab: TestLab,
  name: string,
  change: { readonly advertised: boolean } = { advertised: true },
): Promise<LabNode> {
  const node: LabNode = { name, role: "worker", address: `10.77.0.${21 + lab.lab.nodes.length}` };
  const wider = { ...lab.lab, nodes: [...lab.lab.nodes, node] };
  // Written down first, so that it is taken down with the lab.
  await saveLab(wider);
  lab.adopt(wider);
  await connectNode(wider, node, bound());
  await startDaemon(wider, change.advertised ? node : { ...node, address: "" });
  await untilUp(wider, node, bound());
  return node;
}
