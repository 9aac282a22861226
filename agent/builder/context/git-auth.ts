// Authenticates git with the credentials in the URL, a build secret or the client's SSH agent. They are passed in git's
// environment, so they never appear in a file or on a command line.

import { open, writeFile } from "node:fs/promises";
import { invalid } from "../../../proto/base/errors.ts";
import { KNOWN_HOSTS_SECRET } from "../../../proto/model/image/build-fetch.ts";
import { serveAgent } from "../ssh-socket.ts";
import { missingHttpException } from "./fetch-checks.ts";
import { basicAuthOf } from "./source-url.ts";
import type { FetchDeps } from "./transfer.ts";

export interface GitServer {
  readonly remote: string;
  /** The user named the repository as a context. Otherwise the Dockerfile chose it. */
  readonly isContext: boolean;
}

export interface GitAuth {
  readonly env: Readonly<Record<string, string>>;
  /** Why a token is not sent, with the fix. A public repository works without it. */
  readonly withheld?: string | undefined;
}

export const KNOWN_HOSTS_FIX: string = `add the server's key to ~/.ssh/known_hosts, which tsswarm's CLI sends with --ssh. With another client, also use --secret id=${KNOWN_HOSTS_SECRET},src=$HOME/.ssh/known_hosts`;

/** The build's directory must exist. */
export async function gitAuth(server: GitServer, held: AsyncDisposableStack, fetching: FetchDeps): Promise<GitAuth> {
  const { remote } = server;
  if (/^(?:https?|git):/.test(remote)) return tokenFor(server, fetching);
  const { secret, signal, ssh, thread } = fetching;
  const agent = await ssh?.("default", signal);
  if (agent === undefined) throw invalid(`${remote} needs your SSH agent: build with --ssh default`);
  // Go through /proc, because socket paths are limited in length.
  const path = `/proc/${process.pid}/fd/${held.use(await open(thread.dir)).fd}/agent-${thread.newId()}`;
  held.use(await serveAgent(agent, path, fetching));
  const knownHosts = `${path}-hosts`;
  await writeFile(knownHosts, (await secret?.(KNOWN_HOSTS_SECRET, signal)) ?? "", { mode: 0o600 });
  return { env: { SSH_AUTH_SOCK: path, KNOWN_HOSTS: knownHosts } };
}

async function tokenFor({ isContext, remote }: GitServer, fetching: FetchDeps): Promise<GitAuth> {
  const { secret, signal } = fetching;
  const url = /^https?:/.test(remote) ? URL.parse(remote) : null;
  if (url === null) return { env: {} };
  const header = (value: string): GitAuth => ({
    env: {
      GIT_CONFIG_COUNT: "1",
      GIT_CONFIG_KEY_0: `http.${url.origin}/.extraheader`,
      GIT_CONFIG_VALUE_0: `Authorization: ${value}`,
    },
  });
  const login = basicAuthOf(url);
  if (login !== undefined) return header(login);
  const httpFix = url.protocol === "http:" ? missingHttpException(fetching, url) : undefined;
  let withheld: string | undefined;
  for (const id of [`.${url.host}`, ""].flatMap((host) => [`GIT_AUTH_HEADER${host}`, `GIT_AUTH_TOKEN${host}`])) {
    const value = Buffer.from((await secret?.(id, signal)) ?? [])
      .toString()
      .trim();
    if (/[^ -~]/.test(value)) throw invalid(`the secret ${id} must be one line of ASCII text`);
    if (value === "") continue;
    const fixes = [
      // Otherwise the Dockerfile would decide who gets it.
      ...(isContext || id.includes(".") ? [] : [`name its server by renaming it to ${id}.${url.host}`]),
      ...(httpFix === undefined ? [] : [`use an https URL or ${httpFix}`]),
    ];
    if (fixes.length === 0)
      return header(id.startsWith("GIT_AUTH_HEADER") ? value : `Basic ${btoa(`x-access-token:${value}`)}`);
    withheld ??= `the secret ${id} was not sent: ${fixes.join(", and ")}`;
  }
  return { env: {}, withheld };
}
