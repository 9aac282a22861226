// Tests which checkouts count as the same project, with real Git repositories.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chownSync, mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { identityOf } from "../../../../deploy/client/operations/project/identity.ts";
import { canonicalRemote } from "../../../../deploy/client/operations/project/remote-url.ts";
import type { ProjectIdentity } from "../../../../proto/gen/stack-projects.ts";
import { isSameProject } from "../../../../proto/model/service/project-identity.ts";

const SHOP = "https://git.example.com/acme/shop.git";
const WIKI = "https://git.example.com/acme/wiki.git";
const scratch = realpathSync(mkdtempSync(join(tmpdir(), "identity-")));
after(() => rmSync(scratch, { recursive: true }));
process.env["GIT_CONFIG_GLOBAL"] = join(scratch, "gitconfig");
writeFileSync(
  join(scratch, "gitconfig"),
  `[user]\nname = a\nemail = a@example.com\n[url "git@git.example.com:"]\ninsteadOf = work:
[url "https://token@mirror.example.com/"]\ninsteadOf = https://git.example.com/\n`,
);

const canonical = (url: string): string | undefined => canonicalRemote(url, { host: "laptop", workTree: "/src/shop" });
const git = (directory: string, ...args: readonly string[]): unknown =>
  execFileSync("git", ["-C", directory, ...args], { stdio: "pipe" });
const identify = (directory: string, env = {}): Promise<ProjectIdentity> => identityOf(directory, { env });
const isSame = async (first: string, second: string): Promise<boolean> =>
  isSameProject({ stored: await identify(first), other: await identify(second) });

function repository(remotes: Readonly<Record<string, string>>, root = mkdtempSync(join(scratch, "r"))): string {
  mkdirSync(join(root, "deploy"), { recursive: true });
  git(root, "init", "--template=");
  for (const [name, url] of Object.entries(remotes)) git(root, "config", `remote.${name}.url`, url);
  return root;
}

test("all URLs of a repository have one form, without credentials", () => {
  const forms = {
    "github.com/acme/shop": [
      "git@github.com:acme/shop.git",
      "github.com:/acme/shop",
      "ssh://git@GitHub.com:2222/Acme/shop.git/",
      "ssh://git@ssh.github.com:443/acme/shop",
      "git://github.com/acme/shop/",
      "https://gitlab-ci-token:se@cret@github.com:8443/acme/shop.git",
      "https://github.com/acme/shop?token=secret",
      "user:secret@github.com:acme/shop",
    ],
    "dev.azure.com/acme/web/shop": [
      "git@ssh.dev.azure.com:v3/acme/web/shop",
      "https://acme@dev.azure.com/acme/web/_git/shop",
    ],
    "git.example.com/web/shop": ["https://git.example.com/scm/web/shop.git", "ssh://git.example.com:7999/web/shop.git"],
    "[::1]/shop": ["git@[::1]:shop", "ssh://[::1]:22/~/shop"],
    "laptop/src/bare": ["../bare.git", "file:///src/bare/.git", "laptop:/src/bare.git"],
  };
  for (const [form, urls] of Object.entries(forms)) for (const url of urls) assert.equal(canonical(url), form, url);
  for (const url of [
    "https://a:12/secret@host/x",
    "https://a:sec/ret@host/x",
    "https://secret#@host/x",
    "ext::ssh secret",
  ])
    assert.equal(canonical(url), undefined, url);
});

test("clones, forks, work trees and links are the same project, but not other subdirectories or repositories", async () => {
  const shop = repository({ origin: "git@git.example.com:acme/shop" });
  const fork = repository({ origin: WIKI, upstream: SHOP });
  git(shop, "commit", "--allow-empty", "-m", "first");
  git(shop, "worktree", "add", join(scratch, "branch"));
  symlinkSync(shop, join(scratch, "link"));
  const clones = [{ origin: SHOP }, { origin: "work:acme/shop" }, { github: SHOP }].map((each) => repository(each));
  for (const other of [...clones, fork, join(scratch, "branch"), join(scratch, "link")])
    assert.deepEqual([await isSame(shop, other), await isSame(other, shop)], [true, true], other);
  assert.ok(await isSame(join(shop, "deploy"), join(fork, "deploy")));
  assert.ok(!(await isSame(shop, join(shop, "deploy"))));
  assert.ok(!(await isSame(shop, repository({ origin: WIKI }))));
  assert.ok(!(await isSame(fork, repository({ origin: "work:acme/blog", upstream: SHOP }))), "only a shared template");
  assert.doesNotMatch(JSON.stringify(await identify(fork)), /token/);
});

test("a submodule is its own clone's project, but not that of the same submodule in another repository", async () => {
  const [first = "", second = "", other = ""] = [SHOP, SHOP, WIKI].map((origin) => {
    const root = repository({ origin });
    git(root, "init", "--template=", `--separate-git-dir=${root}/.git/module`, "deploy");
    git(join(root, "deploy"), "config", "remote.origin.url", "work:acme/deploy");
    return join(root, "deploy");
  });
  const clone = repository({ origin: "work:acme/deploy" });
  assert.deepEqual(await Array.fromAsync([second, clone, other], (each) => isSame(first, each)), [true, true, false]);
});

test("a path identifies a project only until it has a remote", async () => {
  const root = mkdtempSync(join(scratch, "plain"));
  const plain = await identify(root);
  assert.ok(!isSameProject({ stored: plain, other: { ...plain, host: "another" } }));
  assert.ok(!(await isSame(root, repository({}))));
  const shop = await identify(repository({ origin: SHOP }, root));
  assert.ok(isSameProject({ stored: plain, other: shop }));
  assert.ok(!isSameProject({ stored: shop, other: await identify(repository({ origin: WIKI }, root)) }));
});

test("CI finds the remote without Git, in another user's checkout, and in GitHub's download", async (t) => {
  const root = repository({ origin: "https://gitlab-ci-token:a;b@git.example.com/acme/shop.git" });
  const expected = { origins: ["git.example.com/acme/shop"], otherRemotes: [], subdirectory: "deploy" };
  if (process.getuid?.() === 0) chownSync(root, 12_345, 12_345);
  assert.deepEqual((await identify(join(root, "deploy"))).git, expected);
  const { PATH } = process.env;
  t.after(() => Object.assign(process.env, { PATH }));
  process.env["PATH"] = scratch;
  assert.deepEqual((await identify(join(root, "deploy"))).git, expected);
  rmSync(join(root, ".git"), { recursive: true });
  const env = { GITHUB_SERVER_URL: "https://git.example.com", GITHUB_REPOSITORY: "acme/shop", GITHUB_WORKSPACE: root };
  assert.deepEqual((await identify(join(root, "deploy"), env)).git, expected);
  assert.equal((await identify(scratch, env)).git, undefined);
});
