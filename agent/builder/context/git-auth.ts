// Authenticates git with the credentials in the URL, a build secret or the client's SSH agent. They are passed in git's
// environment, so they never appear in a file or on a command line.

import { open } from "node:fs/promises";
import { invalid } from "../../../proto/base/errors.ts";
import { serveAgent } from "../ssh-socket.ts";
import { basicAuthOf } from "./source-url.ts";
import type { FetchDeps } from "./transfer.ts";

/** Returns the environment variables for git. The build's directory must exist. */
export async function gitAuthEnv(
  remote: string,
  held: AsyncDisposableStack,
  fetching: FetchDeps,
): Promise<Record<string, string>> {
  if (/^(?:https?|git):/.test(remote)) return tokenFor(remote, fetching);
  const { signal, ssh, thread } = fetching;
  const agent = await ssh?.("default", signal);
  if (agent === undefined) throw invalid(`${remote} needs your SSH agent: build with --ssh default`);
  // Go through /proc, because socket paths are limited in length.
  const path = `/proc/${process.pid}/fd/${held.use(await open(thread.dir)).fd}/agent-${thread.newId()}`;
  held.use(await serveAgent(agent, path, fetching));
  return { SSH_AUTH_SOCK: path };
}

async function tokenFor(remote: string, { secret, signal }: FetchDeps): Promise<Record<string, string>> {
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
    if (value !== "")
      return header(id.startsWith("GIT_AUTH_HEADER") ? value : `Basic ${btoa(`x-access-token:${value}`)}`);
  }
  return {};
}
