// Checks out one commit of a repository, with its submodules, for ADD or as a context.

import { existsSync } from "node:fs";
import { mkdir, statfs } from "node:fs/promises";
import { join } from "node:path";
import { withDeadline } from "../../../proto/base/abort.ts";
import { SwarmError, exhausted, invalid, isSwarmError } from "../../../proto/base/errors.ts";
import { type GitRepository, redactUrlCredentials } from "./source-url.ts";
import { type GitServer, gitAuthEnv } from "./git-auth.ts";
import { type GitOptions, git, gitOutput } from "./git-command.ts";
import { openGitNetwork } from "./git-network.ts";
import type { FetchDeps } from "./transfer.ts";

const CHECKOUT_MS = 30 * 60_000;
const FILES_MAX = 1_000_000;
/** What curl says of a redirect, and git of a submodule, if http is not an allowed protocol. */
const NEEDS_HTTP = /Protocol "http"|transport 'http' not allowed/;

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
  const env = { ...(await gitAuthEnv(request, held, fetching)), ...proxy?.env };
  const checkedOut = await withDeadline({ clock, parent, ms: CHECKOUT_MS, what: "it" }, async (signal) => {
    const attempt = async (allowed: readonly string[]): Promise<string> => {
      await git(["init", "-q", "--template=", dir], { dir: thread.dir, env, signal });
      return fill(request, { dir, env: { ...env, GIT_ALLOW_PROTOCOL: allowed.join(":") }, signal });
    };
    const withHttp = [...protocols, "http"];
    const commit = request.remote.startsWith("http:")
      ? await attempt(withHttp)
      : await attempt(protocols).catch(async (error: unknown) => {
          if (!isSwarmError(error) || !NEEDS_HTTP.test(error.message)) throw error;
          const problem = `${redactUrlCredentials(request.remote)} redirects to plain http, or has a submodule that uses it: use https URLs`;
          throw invalid(problem);
        });
    return { commit, dateS: Number(await git(["log", "-1", "--format=%ct", commit], { dir, env, signal })) };
  }).catch((error: unknown) => {
    throw parent.aborted || !isSwarmError(error)
      ? error
      : new SwarmError(error.code, `${text} failed: ${proxy?.failure() ?? error.message}`);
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
  let [files, bytes, rest] = [0, 0, ""];
  for await (const piece of gitOutput(["ls-tree", "-r", "-t", "-l", commit], options)) {
    const lines = (rest + piece).split("\n");
    rest = (lines.pop() ?? "").slice(0, 200);
    files += lines.length;
    for (const line of lines) bytes += bsize + Number(/ (\d+)\t/.exec(line)?.[1] ?? 0);
    if (files > FILES_MAX || bytes > (bavail * bsize) / 2)
      throw exhausted("the checkout has more than a million files or would use more than half of the free disk space");
  }
}
