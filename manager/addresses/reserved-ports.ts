// The ports that the cluster reserves for itself, derived from the managers' addresses and the data path port.

import { type ReservedPort, reservedPorts } from "../../proto/model/network/reserved-ports.ts";
import type { ReadTx } from "../store/tx.ts";

export function reservedPortsOf(view: ReadTx): readonly ReservedPort[] {
  const listeners = [...view.nodes.all()].flatMap(({ managerStatus }) =>
    managerStatus === undefined ? [] : [managerStatus.addr],
  );
  const [cluster] = view.clusters.all();
  return reservedPorts({ listeners, dataPathPort: cluster?.spec.dataPathPort ?? 0 });
}
