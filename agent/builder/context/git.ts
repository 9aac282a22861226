// Checks out one commit of a repository, with its submodules, for ADD or as a context.

import { existsSync } from "node:fs";
import { mkdir, statfs } from "node:fs/promises";
import { join } from "node:path";
import { withDeadline } from "../../../proto/base/abort.ts";
import { SwarmError, exhausted, invalid, isSwarmError } from "../../../proto/base/errors.ts";
import { LineSplitter } from "../../../proto/base/line-splitter.ts";
import { type GitRepository, redactUrlCredentials } from "./source-url.ts";
import { HOST_NETWORK, missingHttpException } from "./fetch-checks.ts";
import { type GitServer, KNOWN_HOSTS_FIX, gitAuth } from "./git-auth.ts";
import { type GitOptions, git, gitOutput } from "./git-command.ts";
import { hostOfRemote, openGitNetwork } from "./git-network.ts";
import type { FetchDeps } from "./transfer.ts";

const CHECKOUT_MS = 30 * 60_000;
const FILES_MAX = 1_000_000;
/** What curl says of a redirect, and git of a submodule, if http is not an allowed protocol. */
const NEEDS_HTTP = /Protocol "http"|transport 'http' not allowed/;
const NEEDS_GIT = /transport 'git' not allowed/;
/** What ssh says of an unknown or changed key. */
const UNKNOWN_HOST = /Host key verification failed/;

/** `checksum` is a prefix of the commit ID and may be empty. */
type CheckoutRequest = GitRepository & GitServer & { readonly checksum: string; readonly keepGitDir: boolean };

export async function checkOut(
  request: CheckoutRequest,
  fetching: FetchDeps,
): Promise<{ readonly tree: number; readonly commit: string; readonly dateS: number }> {
  const { clock, signal: parent, report, thread } = fetching;
  if (!/^[\da-f]*$/i.test(request.checksum))
    throw invalid(`invalid --checksum=${request.checksum}: for a git repository, it must be a commit ID`);
  const tree = thread.newId();
  const dir = join(thread.dir, `git-${tree}`);
  const text = `fetching ${redactUrlCredentials(request.remote)}`;
  report({ text, isDone: false });
  await mkdir(thread.dir, { recursive: true, mode: 0o700 });
  await using held = new AsyncDisposableStack();
  const { protocols, proxy } = await openGitNetwork(request.remote, held, fetching);
  const auth = await gitAuth(request, held, fetching);
  const url = /^https?:/.test(request.remote) ? URL.parse(request.remote) : null;
  const httpFix =
    url?.protocol === "http:"
      ? undefined
      : missingHttpException(fetching, url ?? { host: hostOfRemote(request.remote) });
  const allowed = httpFix === undefined ? [...protocols, "http"] : protocols;
  const env = { ...auth.env, ...proxy?.env, GIT_ALLOW_PROTOCOL: allowed.join(":") };
  const explained = (message: string): string => {
    if (httpFix !== undefined && NEEDS_HTTP.test(message))
      return `it redirects to plain http, or has a submodule that uses it: use https URLs, or ${httpFix}`;
    if (NEEDS_GIT.test(message)) return `${message}; a submodule with the git protocol needs ${HOST_NETWORK}`;
    const hint = UNKNOWN_HOST.test(message) ? KNOWN_HOSTS_FIX : auth.withheld;
    return hint === undefined ? message : `${message}; ${hint}`;
  };
  const checkedOut = await withDeadline({ clock, parent, ms: CHECKOUT_MS, what: "it" }, async (signal) => {
    await git(["init", "-q", "--template=", dir], { dir: thread.dir, env, signal });
    const commit = await fill(request, { dir, env, signal });
    return { commit, dateS: Number(await git(["log", "-1", "--format=%ct", commit], { dir, env, signal })) };
  }).catch((error: unknown) => {
    throw parent.aborted || !isSwarmError(error)
      ? error
      : new SwarmError(error.code, `${text} failed: ${proxy?.failure() ?? explained(error.message)}`);
  });
  await thread.call("openCheckout", [tree, { dir, subdir: request.subdir }], parent);
  if (!request.keepGitDir) await thread.call("exclude", [tree, ["**/.git"]], parent);
  report({ text, isDone: true });
  return { tree, ...checkedOut };
}

async function fill({ checksum, ref, remote }: CheckoutRequest, options: GitOptions): Promise<string> {
  await git(["remote", "add", "--", "origin", remote.replace(/^(https?:\/\/)[^/]*@/, "$1")], options);
  const commit = await git(["rev-parse", "--verify", `${await fetchRef(ref, options)}^{commit}`], options);
  if (!commit.startsWith(checksum.toLowerCase()))
    throw invalid(`expected checksum to match ${checksum}, got ${commit}`);
  await checkSize(commit, options);
  await git(["-c", "core.logAllRefUpdates=false", "checkout", "-q", "--detach", commit], options);
  if (existsSync(join(options.dir, ".gitmodules")))
    await git(["submodule", "-q", "update", "--init", "--recursive"], options);
  return commit;
}

/** Returns the local name of the fetched ref. Not every server supports fetching by commit ID or shallow fetches. */
async function fetchRef(ref: string, options: GitOptions): Promise<string> {
  const one = ["--refmap=refs/tags/*:refs/tags/*", "origin", ref || "HEAD"];
  try {
    await git(["fetch", "-q", "--depth=1", ...one], options);
    return "FETCH_HEAD";
  } catch (error) {
    const isId = /^[\da-f]{7,40}$/.test(ref);
    if (!isSwarmError(error, "InvalidArgument") || !(isId || error.message.includes("shallow"))) throw error;
    await git(["fetch", "-q", ...(isId ? ["--tags", "origin"] : one)], options);
    return isId ? ref : "FETCH_HEAD";
  }
}

/** Guards against git bombs: a few objects that reference each other repeatedly can expand to billions of files. */
async function checkSize(commit: string, options: GitOptions): Promise<void> {
  const { bavail, bsize } = await statfs(options.dir);
  const splitter = new LineSplitter({ lengthMax: 200, onExcess: "drop" });
  let [files, bytes] = [0, 0];
  for await (const piece of gitOutput(["ls-tree", "-r", "-t", "-l", commit], options)) {
    const lines = splitter.write(piece);
    files += lines.length;
    for (const line of lines) bytes += bsize + Number(/ (\d+)\t/.exec(line)?.[1] ?? 0);
    if (files > FILES_MAX || bytes > (bavail * bsize) / 2)
      throw exhausted("the checkout has more than a million files or would use more than half of the free disk space");
  }
}
