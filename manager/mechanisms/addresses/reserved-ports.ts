// The ports that the cluster reserves for itself, derived from the managers' addresses and its settings.

import { tunnelPortOf } from "../../../proto/model/network/encryption.ts";
import { type ReservedPort, reservedPorts } from "../../../proto/model/network/reserved-ports.ts";
import { usesTunnel } from "../../../proto/model/network/tunnel-use.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export function reservedPortsOf(view: ReadTx): readonly ReservedPort[] {
  const listeners = [...view.nodes.all()].flatMap(({ managerStatus }) =>
    managerStatus === undefined ? [] : [managerStatus.addr],
  );
  const [cluster] = view.clusters.all();
  const tunnelPort = usesTunnel(view) ? tunnelPortOf(cluster?.spec) : undefined;
  return reservedPorts({ listeners, dataPathPort: cluster?.spec.dataPathPort ?? 0, tunnelPort });
}
