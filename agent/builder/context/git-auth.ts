// Authenticates git with the credentials in the URL, a build secret or the client's SSH agent. They are passed in git's
// environment, so they never appear in a file or on a command line.

import { open } from "node:fs/promises";
import { invalid } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { serveAgent } from "../ssh-socket.ts";
import { basicAuthOf } from "./source-url.ts";
import type { FetchDeps } from "./transfer.ts";

export interface GitServer {
  readonly remote: string;
  /** The user named the repository as a context. Otherwise the Dockerfile chose it. */
  readonly isContext: boolean;
}

/** Returns the environment variables for git. The build's directory must exist. */
export async function gitAuthEnv(
  server: GitServer,
  held: AsyncDisposableStack,
  fetching: FetchDeps,
): Promise<Record<string, string>> {
  const { remote } = server;
  if (/^(?:https?|git):/.test(remote)) return tokenFor(server, fetching);
  const { signal, ssh, thread } = fetching;
  const agent = await ssh?.("default", signal);
  if (agent === undefined) throw invalid(`${remote} needs your SSH agent: build with --ssh default`);
  // Go through /proc, because socket paths are limited in length.
  const path = `/proc/${process.pid}/fd/${held.use(await open(thread.dir)).fd}/agent-${thread.newId()}`;
  held.use(await serveAgent(agent, path, fetching));
  return { SSH_AUTH_SOCK: path };
}

async function tokenFor({ isContext, remote }: GitServer, fetching: FetchDeps): Promise<Record<string, string>> {
  const { checks, secret, signal } = fetching;
  const url = /^https?:/.test(remote) ? URL.parse(remote) : null;
  if (url === null) return {};
  const header = (value: string): Record<string, string> => ({
    GIT_CONFIG_COUNT: "1",
    GIT_CONFIG_KEY_0: `http.${url.origin}/.extraheader`,
    GIT_CONFIG_VALUE_0: `Authorization: ${value}`,
  });
  const login = basicAuthOf(url);
  if (login !== undefined) return header(login);
  for (const id of [`.${url.host}`, ""].flatMap((host) => [`GIT_AUTH_HEADER${host}`, `GIT_AUTH_TOKEN${host}`])) {
    const value = Buffer.from((await secret?.(id, signal)) ?? [])
      .toString()
      .trim();
    if (/[^ -~]/.test(value)) throw invalid(`the secret ${id} must be one line of ASCII text`);
    if (value === "") continue;
    const risk = riskOf(id, { url, isContext });
    if (risk === undefined)
      return header(id.startsWith("GIT_AUTH_HEADER") ? value : `Basic ${btoa(`x-access-token:${value}`)}`);
    checks?.warn(asWarning("build-fetch", `the secret ${id} is not sent to ${url.host}: ${risk}`));
  }
  return {};
}

function riskOf(
  id: string,
  { isContext, url }: { readonly url: URL; readonly isContext: boolean },
): string | undefined {
  if (url.protocol === "http:") return "anyone on the network can read it without TLS. Use an https URL";
  if (isContext || id.includes(".")) return undefined;
  return `it names no server, so the Dockerfile decides who gets it. Rename it to ${id}.${url.host}`;
}
