// The ports that the cluster reserves for itself, derived from the managers' addresses and the data path port.

import { type OwnPort, ownPorts } from "../../proto/model/own-ports.ts";
import type { ReadTx } from "../store/tx.ts";

export function ownPortsOf(view: ReadTx): readonly OwnPort[] {
  const listeners = [...view.nodes.all()].flatMap(({ managerStatus }) =>
    managerStatus === undefined ? [] : [managerStatus.addr],
  );
  const [cluster] = view.clusters.all();
  return ownPorts({ listeners, dataPathPort: cluster?.spec.dataPathPort ?? 0 });
}
