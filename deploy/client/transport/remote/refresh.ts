// Keeps a saved context's list of managers up to date.

import { unlessInvalid } from "../../../../proto/base/errors.ts";
import { parseEndpoint } from "../../contexts/endpoint.ts";
import { ENDPOINTS_MAX } from "../../contexts/parse.ts";
import type { Env } from "../../contexts/selection.ts";
import { readContext, writeContext } from "../../contexts/store.ts";
import { HttpTransport } from "../http.ts";
import type { Link } from "./link.ts";

const WAIT_MS = 2_000;

/** Adds new managers and drops former ones. Other endpoints, such as public addresses, and the order are preserved. */
export async function refreshManagers(
  link: Link,
  { cert, env, name }: { readonly env: Env; readonly name: string; readonly cert: string | undefined },
): Promise<void> {
  const http = new HttpTransport(link, AbortSignal.any([link.signal, AbortSignal.timeout(WAIT_MS)]));
  const { Swarm } = (await http.object("GET /info", {})) as {
    readonly Swarm?: { readonly RemoteManagers?: readonly { readonly Addr: string }[] | null };
  };
  const managers = (Swarm?.RemoteManagers ?? [])
    .map(({ Addr }) => `tcp://${Addr}`)
    .filter((url) => unlessInvalid(() => parseEndpoint(url)) !== undefined)
    .slice(0, ENDPOINTS_MAX)
    .sort();
  // The context may have been replaced since the command started.
  const saved = readContext(env, name);
  if (managers.length === 0 || saved.tls?.cert !== cert || managers.join() === saved.managers?.join()) return;
  const retained = saved.endpoints.filter(
    (url) => url === link.peer || saved.managers?.includes(url) !== true || managers.includes(url),
  );
  const endpoints = [...new Set([...retained, ...managers])].slice(0, ENDPOINTS_MAX);
  await writeContext(env, name, { ...saved, endpoints, managers });
}
