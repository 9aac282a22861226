// Migrates the files that hold the node's addresses, ports and networks.

import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { isIP } from "node:net";
import { join } from "node:path";
import { tableFields } from "../../../agent/index.ts";
import { unlessMissing } from "../../../proto/base/disk.ts";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { isInRange, parseIpRange } from "../../../proto/base/ip.ts";
import { isObject, tryParseJson } from "../../../proto/base/json.ts";
import { readTextIfExists } from "../../../proto/base/optional-files.ts";
import { splitHostPort } from "../addresses/addresses.ts";
import { readAddresses, writeAddresses } from "../addresses/config.ts";
import { releaseDefaultImagePort } from "../images/image-port.ts";
import type { NodeMigration } from "./migration.ts";

/** An entry that does not decode. Releases 0.3.0 and 0.4.0 wrote it, so that 0.2.0 would discard the file. */
const TABLE_GUARD = Buffer.from([0x22, 0x01, 0x7f]);

/** A cluster member that has served images on the default port keeps it, because firewalls may allow no other. */
export const IMAGE_PORT: NodeMigration = {
  name: "image port",
  level: 5,
  run: async ({ level, stateDir }) => {
    if (level === 0 || !existsSync(join(stateDir, "node"))) await releaseDefaultImagePort(stateDir);
  },
};

/**
 * Release 0.1.0 did not record who chose the advertised address. One in the subnet of exactly one interface is taken to
 * be that interface's, and follows it. Any other may be a router's, and stays.
 */
export const CHOSEN_ADDRESS: NodeMigration = {
  name: "advertised address",
  level: 5,
  run: async ({ networks, stateDir }) => {
    const dir = join(stateDir, "node");
    // The daemon reports a damaged file when it reads it, and must start so that the node can leave its cluster.
    const known = await readAddresses(dir).catch(() => null);
    if (known === null || known.askedAddr !== undefined) return;
    const { host } = splitHostPort(known.advertiseAddr, { flag: "--advertise-addr" });
    const [only, ...others] = networks.filter(({ cidr }) => {
      const range = parseIpRange(cidr);
      return range !== undefined && isIP(host) !== 0 && isInRange(host, range);
    });
    const askedAddr = only === undefined || others.length > 0 ? known.advertiseAddr : only.interfaceName;
    await writeAddresses(dir, { ...known, askedAddr });
  },
};

/** Release 0.4.0 listed the ports on one address separately, so that 0.3.0 would not open them on all addresses. */
export const BOUND_PORTS: NodeMigration = {
  name: "published ports",
  level: 5,
  run: async ({ stateDir }) => {
    const path = join(stateDir, "network/reservations.json");
    const saved = tryParseJson((await readTextIfExists(path)) ?? "");
    if (!isObject(saved) || !isObject(saved["reserved"])) return;
    const entries = Object.entries(saved["reserved"]);
    const merged = entries.flatMap(([id, each]) => {
      const { boundPorts, ports, ...addresses } = isObject(each) ? each : {};
      return boundPorts === undefined ? [] : [[id, { ...addresses, ports: [ports, boundPorts].flat() }] as const];
    });
    if (merged.length === 0) return;
    const reserved = Object.fromEntries([...entries, ...merged]);
    await writeAtomic(path, JSON.stringify({ ...saved, reserved }), { sync: true, mode: 0o666 });
  },
};

export const NETWORK_TABLE: NodeMigration = {
  name: "network table",
  level: 5,
  run: async ({ stateDir }) => {
    const path = join(stateDir, "network/table");
    const fields = tableFields((await readFile(path).catch(unlessMissing)) ?? new Uint8Array(0));
    const kept = fields.filter((field) => !TABLE_GUARD.equals(field));
    if (kept.length < fields.length) await writeAtomic(path, Buffer.concat(kept), { sync: true, mode: 0o666 });
  },
};
