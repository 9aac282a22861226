// What a worker serves. It is read from the worker itself after a start, a reload, an adoption or a failed command.

import { CERTIFICATE_LIST, parseList } from "../config/certificates.ts";
import { type Layout, isRouteBackend, parseLayout } from "../config/config-file.ts";
import { MAP_NAMES, type Maps, emptyMaps, mapFile } from "../config/maps.ts";
import type { ServerState } from "../config/servers.ts";
import type { Worker } from "./worker.ts";

export interface WorkerState {
  readonly pid: number;
  /** Undefined if the configuration is not one of ours. */
  readonly layout: Layout | undefined;
  readonly maps: Maps;
  /** By backend, then by name. Backends without servers are not listed. */
  readonly servers: Map<string, Map<string, ServerState>>;
  /** The hosts of the certificates that are served, by path. */
  readonly certificates: Map<string, string>;
}

/** The bit of srv_admin_state that `disable server` and the `disabled` keyword set. */
const FORCED_MAINTENANCE = 1;

export async function readState(worker: Worker): Promise<WorkerState> {
  const layout = parseLayout((await worker.query(["show info"])).join("\n"));
  const state: WorkerState = {
    pid: worker.pid,
    layout,
    maps: emptyMaps(),
    servers: new Map(),
    certificates: parseList(await worker.query([`show ssl crt-list ${CERTIFICATE_LIST}`])),
  };
  for (const name of MAP_NAMES)
    for (const line of await worker.query([`show map ${mapFile(name)}`])) {
      const [, key, value] = /^0x\w+ (\S+) (\S+)$/.exec(line) ?? [];
      if (key !== undefined && value !== undefined) state.maps[name].set(key, value);
    }
  for (const line of await worker.query(["show servers state"])) {
    const [, backend = "", , name = "", , , admin, weight] = line.split(" ");
    if (!isRouteBackend(backend)) continue;
    const server = { enabled: (Number(admin) & FORCED_MAINTENANCE) === 0, weight: Number(weight) };
    state.servers.set(backend, (state.servers.get(backend) ?? new Map<string, ServerState>()).set(name, server));
  }
  return state;
}
