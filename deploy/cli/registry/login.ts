// `tsswarm login`: prompts for credentials, has the daemon verify them with the registry, and stores them like Docker.

import type { Command } from "commander";
import { errorText, invalid, isSwarmError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { RegistryLogin } from "../../../proto/gen/specs.ts";
import { configPath } from "../../docker/credentials/config-file.ts";
import { storeCredentials } from "../../docker/credentials/credentials.ts";
import { registryOf } from "../../docker/credentials/registry-name.ts";
import { type Context, inform, print, warn } from "../context.ts";
import { storeClusterCredentials, listClusterCredentials } from "./cluster-credentials.ts";
import { promptLine } from "./prompt.ts";
import { credentialStoreOptions, storedCredentials, warnOfEnvironment } from "./stored-credentials.ts";

interface LoginOptions {
  readonly username?: string;
  readonly password?: string;
  readonly passwordStdin?: boolean;
  readonly cluster?: boolean;
  readonly list?: boolean;
}

const SECRET_BYTES_MAX = 65_536;
const HUB = "docker.io";
const HUB_HINT =
  "Log in with your Docker ID and a password or access token (https://app.docker.com/settings) to use Docker Hub.";

export function addLogin(command: Command, context: Context): void {
  command
    .description("Authenticate to a registry.\nDefaults to Docker Hub if no server is specified.")
    .argument("[SERVER]")
    .option("--cluster", "Also store the credentials for the cluster's nodes")
    .option("--list", "List the credentials stored in the cluster")
    .option("-p, --password <string>", "Password or Personal Access Token (PAT)")
    .option("--password-stdin", "Take the Password or Personal Access Token (PAT) from stdin")
    .option("-u, --username <string>", "Username")
    .action((server: string | undefined, options: LoginOptions) =>
      options.list === true ? listClusterCredentials(context) : logIn(context, registryOf(server ?? ""), options),
    );
}

async function logIn(context: Context, registry: string, options: LoginOptions): Promise<void> {
  checkOptions(options);
  if (options.password !== undefined)
    warn(
      context,
      asWarning("password-exposed", "WARNING! Using --password via the CLI is insecure. Use --password-stdin."),
    );
  const password = options.passwordStdin === true ? await piped(context) : options.password;
  warnOfEnvironment(context);
  const isBare = options.username === undefined && password === undefined;
  const before = isBare ? await storedCredentials(context, registry) : undefined;
  const forCluster = options.cluster === true;
  if (before === undefined || !(await tryStoredCredentials(context, before, { forCluster }))) {
    const { username } = options;
    const login = await promptForCredentials(context, { registry, username, password, before: before?.username });
    await verifyAndStore(context, login, { forCluster });
  }
  print(context, "Login Succeeded");
}

/** Throws InvalidArgument. */
function checkOptions({ password, passwordStdin, username }: LoginOptions): void {
  const refuse = (why: string): never => {
    throw invalid(why);
  };
  if (passwordStdin === true && password !== undefined)
    refuse("--password and --password-stdin are mutually exclusive");
  if (passwordStdin === true && username === undefined) refuse("Must provide --username with --password-stdin");
  if (username === "") refuse("username is empty");
  if (password === "") refuse("password is empty");
}

/** Reads all of stdin and strips the final newline. */
async function piped({ stdin }: Context): Promise<string> {
  const pieces: Buffer[] = [];
  let length = 0;
  for await (const piece of stdin as AsyncIterable<Buffer | string>) {
    const bytes = Buffer.from(piece);
    length += bytes.length;
    if (length > SECRET_BYTES_MAX) throw invalid(`the password is longer than ${SECRET_BYTES_MAX} bytes`);
    pieces.push(bytes);
  }
  const secret = Buffer.concat(pieces)
    .toString("utf8")
    .replace(/\r?\n$|\r$/, "");
  if (secret.trim() === "") throw invalid("password is empty");
  return secret;
}

/** Tries the stored credentials. Returns false if the registry rejects them, so that the user is prompted. */
async function tryStoredCredentials(context: Context, login: RegistryLogin, whose: LoginScope): Promise<boolean> {
  const who = login.username === "" ? "" : ` [Username: ${login.username}]`;
  inform(context, `Authenticating with existing credentials...${who}`);
  try {
    await verifyAndStore(context, login, whose);
    return true;
  } catch (error) {
    if (!isSwarmError(error, "Unauthenticated", "PermissionDenied")) throw error;
    inform(context, `Login did not succeed, error: ${errorText(error)}`);
    return false;
  }
}

interface PromptDefaults {
  readonly registry: string;
  readonly username: string | undefined;
  readonly password: string | undefined;
  /** The previously stored username. */
  readonly before: string | undefined;
}

async function promptForCredentials(context: Context, asking: PromptDefaults): Promise<RegistryLogin> {
  const { before = "", registry } = asking;
  let { password = "", username = "" } = asking;
  if ((username === "" || password === "") && context.stdin.isTTY !== true)
    throw invalid("cannot perform an interactive login from a non TTY device: use --username and --password-stdin");
  if (username === "") {
    if (registry === HUB) print(context, HUB_HINT);
    const typed = await promptLine(context, before === "" ? "Username: " : `Username (${before}): `, {
      isHidden: false,
    });
    username = typed.trim() || before;
    if (username === "") throw invalid("username is required");
  }
  if (password === "") password = await promptLine(context, "Password: ", { isHidden: true });
  if (password === "") throw invalid("password is required");
  return RegistryLogin.create({ registry, username, password });
}

interface LoginScope {
  readonly forCluster: boolean;
}

async function verifyAndStore(context: Context, login: RegistryLogin, { forCluster }: LoginScope): Promise<void> {
  const local = await context.local();
  const { identityToken } = await local.checkLogin({ login }, { signal: context.signal });
  const lasting = identityToken === "" ? login : { ...login, password: "", identityToken };
  // This comes first, so that nothing is stored locally if the cluster rejects it.
  if (forCluster) await storeClusterCredentials(context, lasting);
  const kept = await storeCredentials(lasting, credentialStoreOptions(context));
  if (kept.kind === "file" && lasting.password !== "")
    warn(
      context,
      asWarning(
        "password-exposed",
        `\nWARNING! Your credentials are stored unencrypted in '${configPath(context.env)}'.\nConfigure a credential helper to remove this warning. See\nhttps://docs.docker.com/go/credential-store/\n`,
      ),
    );
}
