// Stores registry credentials as Docker does, so that both CLIs share them: in config.json, or in the credential helper
// that it names. Only one store is consulted for each registry.

import { SwarmError, causedBy, preconditionError } from "../../../proto/base/errors.ts";
import { RegistryLogin } from "../../../proto/gen/specs.ts";
import {
  type Environment,
  type Json,
  asObject,
  configPath,
  parseConfig,
  readConfig,
  writeConfig,
} from "./config-file.ts";
import { type HelperCall, callHelper } from "./helper.ts";
import { keyOf, registryOf } from "./registry-name.ts";

export interface CredentialContext {
  readonly env: Environment;
  readonly signal: AbortSignal;
  /** Timeout for a credential helper. */
  readonly helperMs: number;
}

/** Where credentials were stored. */
export type CredentialLocation =
  | { readonly kind: "helper"; readonly name: string }
  | { readonly kind: "file"; readonly path: string };

/** The user name under which helpers store identity tokens. */
const TOKEN_USER = "<token>";

/**
 * Returns the credentials for a registry ("docker.io"), or undefined for anonymous access. Throws FailedPrecondition if
 * they cannot be read.
 */
export async function readCredentials(
  registry: string,
  surroundings: CredentialContext,
): Promise<RegistryLogin | undefined> {
  const { env } = surroundings;
  // Image references may spell the host in upper case.
  const host = registryOf(registry);
  const given = entryFor(host, environmentAuths(env));
  if (given !== undefined) return parseEntry(given, { registry, where: "DOCKER_AUTH_CONFIG" });
  const path = configPath(env);
  const config = await readConfig(path);
  const helper = helperFor(host, config);
  if (helper !== undefined)
    return parseHelperResponse(await runHelper({ helper, action: "get", input: keyOf(host) }, surroundings), registry);
  const entry = entryFor(host, section(config, "auths"));
  return entry === undefined ? undefined : parseEntry(entry, { registry, where: path });
}

/** Stores credentials, replacing earlier ones. Throws FailedPrecondition. */
export async function storeCredentials(
  login: RegistryLogin,
  surroundings: CredentialContext,
): Promise<CredentialLocation> {
  const { identityToken, password, registry, username } = login;
  const path = configPath(surroundings.env);
  const config = await readConfig(path);
  const key = keyOf(registry);
  const helper = helperFor(registry, config);
  if (helper === undefined) {
    await writeConfig(path, withEntry(config, registry, entryOf(login)));
    return { kind: "file", path };
  }
  const [user, secret] = identityToken === "" ? [username, password] : [TOKEN_USER, identityToken];
  const input = JSON.stringify({ ServerURL: key, Username: user, Secret: secret });
  await runHelper({ helper, action: "store", input }, surroundings);
  // Docker adds an empty entry for each registry that a helper stores.
  await writeConfig(path, withEntry(config, registry, {}));
  return { kind: "helper", name: helper };
}

/** Removes a registry's credentials under all its aliases. Throws FailedPrecondition. */
export async function removeCredentials(registry: string, surroundings: CredentialContext): Promise<void> {
  const path = configPath(surroundings.env);
  const config = await readConfig(path);
  const helper = helperFor(registry, config);
  if (helper !== undefined) await runHelper({ helper, action: "erase", input: keyOf(registry) }, surroundings);
  if (entryFor(registry, section(config, "auths")) !== undefined)
    await writeConfig(path, withEntry(config, registry, undefined));
}

function runHelper(
  { action, helper, input }: { readonly helper: string; readonly action: HelperCall["action"]; readonly input: string },
  { env, helperMs, signal }: CredentialContext,
): Promise<string | undefined> {
  return callHelper({ name: helper, action, input, env, timeoutMs: helperMs }, signal);
}

/** Returns the registry's credential helper, or undefined if its credentials are in the file. */
function helperFor(registry: string, config: Json): string | undefined {
  const own = Object.entries(section(config, "credHelpers")).find(([key]) => registryOf(key) === registry)?.[1];
  return [own, config["credsStore"]].find((name) => typeof name === "string" && name !== "") as string | undefined;
}

function section(config: Json, name: string): Json {
  return asObject(config[name] ?? {}, `"${name}" in Docker's config.json`);
}

/** Prefers the registry's canonical key to its aliases. */
function entryFor(registry: string, auths: Json): unknown {
  const key = Object.keys(auths).find((each) => registryOf(each) === registry);
  return auths[keyOf(registry)] ?? (key === undefined ? undefined : auths[key]);
}

function withEntry(config: Json, registry: string, entry: Json | undefined): Json {
  const others = Object.entries(section(config, "auths")).filter(([key]) => registryOf(key) !== registry);
  return { ...config, auths: Object.fromEntries(entry === undefined ? others : [...others, [keyOf(registry), entry]]) };
}

function environmentAuths(env: Environment): Json {
  const text = env["DOCKER_AUTH_CONFIG"] ?? "";
  if (text.trim() === "") return {};
  try {
    return section(asObject(parseConfig(text), "the value"), "auths");
  } catch (error) {
    throw causedBy(error, "FailedPrecondition", "cannot read DOCKER_AUTH_CONFIG");
  }
}

function entryOf({ identityToken, password, registryToken, username }: RegistryLogin): Json {
  const auth = username === "" && password === "" ? "" : Buffer.from(`${username}:${password}`).toString("base64");
  const all = { auth, identitytoken: identityToken, registrytoken: registryToken };
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== ""));
}

/** Returns undefined for an empty entry. */
function parseEntry(
  value: unknown,
  { registry, where }: { readonly registry: string; readonly where: string },
): RegistryLogin | undefined {
  const entry = asObject(value, `the entry for ${registry} in ${where}`);
  const words = (name: string): string => (typeof entry[name] === "string" ? entry[name] : "");
  let [username, password] = [words("username"), words("password")];
  if (words("auth") !== "") {
    const [, user, secret] = /^([^:]+):(.*?)\0*$/s.exec(Buffer.from(words("auth"), "base64").toString("utf8")) ?? [];
    if (user === undefined || secret === undefined)
      throw preconditionError(
        `${where}: invalid "auth" for ${registry}: expected USER:PASSWORD in base64; log in again`,
      );
    [username, password] = [user, secret];
  }
  const login = {
    registry,
    username,
    password,
    identityToken: words("identitytoken"),
    registryToken: words("registrytoken"),
  };
  const isEmpty = username === "" && login.identityToken === "" && login.registryToken === "";
  return isEmpty ? undefined : login;
}

function parseHelperResponse(answer: string | undefined, registry: string): RegistryLogin | undefined {
  if (answer === undefined) return undefined;
  let reply: Json;
  try {
    reply = asObject(parseConfig(answer), "the response");
  } catch (error) {
    throw new SwarmError("FailedPrecondition", `the credential helper for ${registry} did not return a JSON object`, {
      cause: error,
    });
  }
  const [username, secret] = [reply["Username"], reply["Secret"]];
  if (typeof username !== "string" || typeof secret !== "string" || secret === "") return undefined;
  return RegistryLogin.create(
    username === TOKEN_USER ? { registry, identityToken: secret } : { registry, username, password: secret },
  );
}
