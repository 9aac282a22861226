// A device of the kernel's WireGuard.

import { hasErrno } from "../../proto/base/errors.ts";
import { familyOf, lookUpFamily } from "../network/generic-netlink.ts";
import type { NetworkWorker } from "../network/network.ts";
import { makeWireguard, namePattern } from "../network/rtnetlink-links.ts";
import { setUpByName } from "../network/rtnetlink.ts";
import { FAMILY_NAME, deviceOf, getDevice, setDevice } from "./netlink.ts";
import type { Wireguard, WireguardLink } from "./types.ts";

/** Returns undefined if the kernel has no WireGuard. */
export async function kernelWireguard(
  worker: Pick<NetworkWorker, "run">,
  link: WireguardLink,
): Promise<Wireguard | undefined> {
  const { name, path } = link;
  const first = await findFamily(worker);
  if (first === undefined) return undefined;
  let family = first;
  return {
    implementation: "kernel",
    kind: "wireguard",
    create: async (mtu) => {
      await worker.run([
        { protocol: "route", into: path, messages: [makeWireguard({ name: namePattern(name), mtu })] },
        { protocol: "route", path, messages: [setUpByName(name)] },
      ]);
      // Unloading the module deletes its devices, and it gets another ID when it is loaded again.
      family = (await findFamily(worker)) ?? family;
    },
    configure: async (change) => {
      await worker.run([{ protocol: "generic", path, messages: setDevice({ family, name }, change) }]);
    },
    read: async () => {
      const [reply = []] = await worker.run([{ protocol: "generic", path, messages: [getDevice({ family, name })] }]);
      return deviceOf(reply);
    },
  };
}

async function findFamily(worker: Pick<NetworkWorker, "run">): Promise<number | undefined> {
  try {
    const [reply = []] = await worker.run([{ protocol: "generic", messages: [lookUpFamily(FAMILY_NAME)] }]);
    return familyOf(reply);
  } catch (error) {
    if (hasErrno(error, "ENOENT")) return undefined;
    throw error;
  }
}
