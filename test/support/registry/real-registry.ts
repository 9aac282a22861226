// Runs Debian's docker-registry on 127.0.0.1 from the packages that setup unpacks. Supports TLS, passwords (htpasswd),
// and tokens signed by the test token server.

import { spawn, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestCertificates, makeCertificates } from "./certificates.ts";
import { type TokenServer, startTokenServer } from "./token-server.ts";
import { toolPath } from "./tools.ts";

const START_MS_MAX = 20_000;

export interface RegistryOptions {
  /** "basic" takes a password on every request, and "token" uses a token server. If unset, access is unrestricted. */
  readonly auth?: "basic" | "token";
  readonly tls?: boolean;
  /** Requires a client certificate from the registry's CA. */
  readonly demandsClientCertificate?: boolean;
  /** Makes it a pull-through cache of this registry ("http://127.0.0.1:5000"). It then accepts no pushes. */
  readonly proxyOf?: string;
  /** Defaults to a free port. Set it to restart a registry at the same address. */
  readonly port?: number;
  /** The storage directory. Defaults to a temporary one that is removed with the registry. */
  readonly dir?: string;
  /** The name of the network namespace to listen in. Defaults to the test's own. */
  readonly netns?: string;
}

export interface RealRegistry {
  /** "127.0.0.1:PORT", as used in image names. */
  readonly host: string;
  readonly port: number;
  readonly url: string;
  /** Issued by a private CA. The token server always uses one, and the registry does with `tls`. */
  readonly certificates: TestCertificates;
  /** The credentials for pulls and pushes when `auth` is set. */
  readonly login: { readonly username: string; readonly password: string };
  /** With `auth: "token"`. */
  readonly tokens: TokenServer | undefined;
  /** Returns the registry's log output. */
  log(): string;
  stop(): Promise<void>;
}

const LOGIN = { username: "anna", password: "pass:word" };

export async function startRegistry(options: RegistryOptions = {}): Promise<RealRegistry> {
  const program = toolPath("docker-registry");
  const folder = mkdtempSync(join(tmpdir(), "tsswarm-registry-"));
  const certificates = await makeCertificates();
  const tokens = options.auth === "token" ? await startTokenServer(LOGIN, certificates.server) : undefined;
  const file = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text, { mode: 0o600 });
    return join(folder, name);
  };
  const data = options.dir ?? join(folder, "data");
  if (!existsSync(data)) mkdirSync(data, { recursive: true });
  const tls = options.tls === true && {
    certificate: file("server.crt", certificates.server.certPem),
    key: file("server.key", certificates.server.keyPem),
    ...(options.demandsClientCertificate === true ? { clientcas: [file("ca.crt", certificates.caPem)] } : {}),
  };
  const auth = {
    basic: () => ({
      htpasswd: { realm: "test", path: file("htpasswd", `${LOGIN.username}:${bcrypt(LOGIN.password)}\n`) },
    }),
    token: () =>
      tokens && {
        token: {
          ...tokens.configuration,
          rootcertbundle: file("tokens.crt", certificates.server.certPem),
          autoredirect: false,
        },
      },
  };
  // JSON is YAML.
  const configuration = {
    version: "0.1",
    log: { level: "info" },
    storage: { filesystem: { rootdirectory: data }, delete: { enabled: true } },
    http: { addr: `127.0.0.1:${options.port ?? 0}`, secret: "test", ...(tls && { tls }) },
    ...(options.auth && { auth: auth[options.auth]() }),
    ...(options.proxyOf !== undefined && { proxy: { remoteurl: options.proxyOf } }),
  };
  // Kill the registry when this process exits for any reason.
  const command = [program, "serve", file("config.yml", JSON.stringify(configuration))];
  const enter = options.netns === undefined ? [] : ["nsenter", `--net=/run/netns/${options.netns}`];
  const child = spawn("setpriv", ["--pdeathsig", "KILL", ...enter, ...command], { stdio: ["ignore", "pipe", "pipe"] });
  const ended = new Promise<void>((resolve) => child.once("close", () => resolve()));
  let log = "";
  const stop = async (): Promise<void> => {
    child.kill("SIGKILL");
    await ended;
    await tokens?.close();
    rmSync(folder, { recursive: true, force: true });
  };
  const port = await new Promise<number>((resolve, reject) => {
    const fail = (): void => reject(new Error(`docker-registry did not start:\n${log}`));
    const timer = setTimeout(fail, START_MS_MAX);
    const listen = (piece: Buffer): void => {
      log += String(piece);
      const found = /listening on 127\.0\.0\.1:(\d+)/.exec(log)?.[1];
      if (found === undefined) return;
      clearTimeout(timer);
      resolve(Number(found));
    };
    child.stdout.on("data", listen);
    child.stderr.on("data", listen);
    void ended.then(fail);
  }).catch(async (error: unknown) => {
    await stop();
    throw error;
  });
  const host = `127.0.0.1:${port}`;
  const url = `${options.tls === true ? "https" : "http"}://${host}`;
  return { host, port, url, certificates, login: LOGIN, tokens, log: () => log, stop };
}

/** Uses the C library's crypt() through Debian's Perl. */
function bcrypt(password: string): string {
  const script = "print crypt($ARGV[0], q($2b$05$tsswarmtsswarmtsswarmu))";
  const { stdout } = spawnSync("perl", ["-e", script, "--", password], { encoding: "utf8" });
  if (!stdout.startsWith("$2b$")) throw new Error("perl's crypt() knows no bcrypt here");
  return stdout;
}
