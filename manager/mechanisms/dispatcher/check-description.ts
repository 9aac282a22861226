// Validates a node's description. It ends up in every node's network table, so invalid values are rejected here, where
// they affect only the sender.

import { type SwarmError, invalid } from "../../../proto/base/errors.ts";
import { parseAddress, parseCidr, printAddress } from "../../../proto/base/ip.ts";
import { isPublicKey } from "../../../proto/base/x25519.ts";
import { type DataPath, NodeDescription } from "../../../proto/gen/objects.ts";
import type { Resources } from "../../../proto/gen/specs.ts";
import type { TunnelSupport } from "../../../proto/gen/tunnel.ts";
import { parseNodeResources } from "../../../proto/model/service/generic-resource.ts";

const BYTES_MAX = 65_536;
const TEXT = /^[\x20-\x7e]{0,256}$/;
const LABELS_MAX = 1_000;
const LABEL_LENGTH_MAX = 4_096;
/** From the IPv4 minimum up to the loopback MTU. */
const MTU = { min: 68, max: 65_536 } as const;
const SUBNETS_MAX = 1_000;
/** One million CPUs. */
const NANO_CPUS_MAX = 1e15;

/** Throws InvalidArgument, naming the invalid field. */
export function checkDescription(description: NodeDescription | undefined): NodeDescription {
  if (description === undefined) throw invalid("a node description is required to register");
  const { engineLabels, engineVersion, hostname, kernelVersion, platform } = description;
  if (!/^[\x21-\x7e]{1,253}$/.test(hostname)) throw wrong("hostname", hostname);
  if (NodeDescription.encode(description).finish().byteLength > BYTES_MAX)
    throw invalid(`the node description is larger than ${BYTES_MAX} bytes`);
  const texts = {
    architecture: platform?.architecture ?? "",
    "operating system": platform?.os ?? "",
    version: engineVersion,
    "kernel version": kernelVersion,
  };
  for (const [what, text] of Object.entries(texts)) if (!TEXT.test(text)) throw wrong(what, text);
  const labels = Object.entries(engineLabels);
  if (labels.length > LABELS_MAX) throw wrong("number of labels", labels.length);
  for (const [key, value] of labels)
    if (!TEXT.test(key) || key === "" || value.length > LABEL_LENGTH_MAX) throw wrong("label", key);
  if (description.resources !== undefined) checkResources(description.resources);
  if (description.dataPath !== undefined) checkDataPath(description.dataPath);
  if (description.tunnel !== undefined) checkTunnel(description.tunnel);
  const drivers = description.volumeSupport?.drivers ?? [];
  const driver = drivers.find((name) => !TEXT.test(name));
  if (driver !== undefined) throw wrong("volume driver", driver);
  const limit = description.limitSupport?.missing.find((kind) => !TEXT.test(kind));
  if (limit !== undefined) throw wrong("kind of limit", limit);
  const { firewall } = description;
  if (!TEXT.test(firewall?.error ?? "")) throw wrong("firewall error", firewall?.error ?? "");
  if (firewall !== undefined && !["ufw", "firewalld", ""].includes(firewall.name))
    throw wrong("firewall", firewall.name);
  return description;
}

function checkResources({ generic, memoryBytes, nanoCpus, pids }: Resources): void {
  const isAmount = (value: number): boolean => Number.isSafeInteger(value) && value >= 0;
  if (!isAmount(nanoCpus) || nanoCpus > NANO_CPUS_MAX) throw wrong("number of processors", nanoCpus / 1e9);
  if (!isAmount(memoryBytes)) throw wrong("memory", memoryBytes);
  if (!isAmount(pids)) throw wrong("number of processes", pids);
  // Validate generic resources with the parser that operators' declarations go through.
  parseNodeResources(
    generic.flatMap(({ count, kind, names }) =>
      names.length > 0 ? names.map((name) => `${kind}=${name}`) : [`${kind}=${count}`],
    ),
  );
}

function checkDataPath({ addr, mtu, subnets }: DataPath): void {
  if (mtu !== 0 && (mtu < MTU.min || mtu > MTU.max)) throw wrong("MTU", mtu);
  if (addr !== "" && !isHost(addr)) throw wrong("data path address", addr);
  if (subnets.length > SUBNETS_MAX) throw wrong("number of subnets", subnets.length);
  const bad = subnets.find((subnet) => parseCidr(subnet) === undefined);
  if (bad !== undefined) throw wrong("subnet", bad);
}

function checkTunnel({ localAddr, nextPublicKey, ownAddrs, publicKey }: TunnelSupport): void {
  for (const key of [publicKey, nextPublicKey]) if (key !== "" && !isPublicKey(key)) throw wrong("WireGuard key", key);
  if (localAddr !== "" && !isHost(localAddr)) throw wrong("local address", localAddr);
  const bad = ownAddrs.find((addr) => parseAddress(addr) === undefined);
  if (bad !== undefined) throw wrong("own address", bad);
}

/** Whether the address is unicast, that is, neither unspecified nor multicast. */
function isHost(text: string): boolean {
  const address = parseAddress(text);
  if (address === undefined || address.address === 0n) return false;
  const first = address.address >> BigInt(address.bits - 8);
  return address.bits === 32 ? first < 224n : first !== 0xffn && printAddress(address) !== "::";
}

function wrong(what: string, value: string | number): SwarmError {
  const shown = JSON.stringify(typeof value === "string" ? value.slice(0, 80) : value);
  return invalid(`the node reports ${shown} as its ${what}, which is not valid`);
}
