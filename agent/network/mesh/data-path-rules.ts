// Builds the host rules that filter the data path port by incoming interface. A source address alone does not prove
// that a packet comes from a node, because it can be forged, and containers are masqueraded to their node's. Pure.

import { expressions, interfaceName, statements } from "../../../native/index.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/network/port.ts";
import { DEVICE_PREFIX } from "../local/network.ts";
import {
  DESTINATION,
  type Expression,
  R,
  RTN_LOCAL,
  TO_OWN_ADDRESS,
  type TableRule,
  WRONG_INTERFACE,
  isAddress,
  ofFamily,
  ofProtocol,
  toPort,
} from "../rule-helpers.ts";
import { MESH } from "./constants.ts";

const { COMPARE, META, VERDICT, compare, meta, verdict } = expressions;
const DROP = verdict(VERDICT.DROP);
/**
 * The regular chains that hold these rules, by base chain, so that other packets are tested only once. `guard` is on the
 * prerouting hook, because kernels before 5.19 reject a reverse path lookup on the input hook.
 */
export const DATA_PATH_CHAINS = { guard: "data_path_input", forward: "data_path_forward" } as const;

export interface DataPathOptions {
  /** This node's data path address and the VXLAN UDP port. */
  readonly dataPathAddr: string;
  readonly dataPathPort: number;
  /** The default bridge. */
  readonly bridge: string;
}

/** `ofCluster` matches the VXLAN packets of the cluster's networks. */
export function dataPathRules(options: DataPathOptions, ofCluster: readonly Expression[]): readonly TableRule[] {
  const { bridge, dataPathAddr, dataPathPort } = options;
  const toDataPath = [...ofProtocol(PROTOCOL_NUMBER.udp), ...toPort(dataPathPort)];
  const interfaces = [
    ["the default bridge", interfaceName(bridge)],
    ["the ingress network", interfaceName(MESH.hostDevice)],
    ["a local network", Buffer.from(DEVICE_PREFIX)],
  ] as const;
  const fromContainers = interfaces.flatMap(([title, name]): readonly TableRule[] => {
    const from = [meta(META.IIFNAME, R.A), compare(R.A, name)];
    // With br_netfilter, the forward hook also sees packets that stay on their bridge.
    const leaves = [meta(META.OIFNAME, R.A), compare(R.A, name, COMPARE.NEQ)];
    return [
      { chain: DATA_PATH_CHAINS.guard, comment: `from ${title}`, expressions: [...from, ...TO_OWN_ADDRESS, DROP] },
      { chain: DATA_PATH_CHAINS.forward, comment: `from ${title}`, expressions: [...from, ...leaves, DROP] },
    ];
  });
  return [
    ...Object.entries(DATA_PATH_CHAINS).map(([chain, target]) => ({
      chain,
      comment: "the data path port, by incoming interface",
      expressions: [...toDataPath, statements.jump(target)],
    })),
    // The usual case comes first. Routes can be asymmetric, as when one node uses its public address and another its
    // private one.
    {
      chain: DATA_PATH_CHAINS.guard,
      comment: "to the data path address, on its own interface",
      expressions: [
        ...ofFamily(dataPathAddr.includes(":") ? "v6" : "v4"),
        ...isAddress(dataPathAddr, DESTINATION),
        statements.fibDestinationTypeOnInterface(R.A),
        compare(R.A, RTN_LOCAL),
        statements.returned(),
      ],
    },
    ...fromContainers,
    {
      chain: DATA_PATH_CHAINS.guard,
      comment: "from an interface that has no route to the sender",
      expressions: [...ofCluster, ...WRONG_INTERFACE, ...TO_OWN_ADDRESS, DROP],
    },
  ];
}
