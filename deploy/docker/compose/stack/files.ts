// Reads the secrets and configs of a stack, and the references of services to them. Contents are copied byte for byte
// and never appear in messages.

import { FileReference, SecretAccess } from "../../../../proto/gen/specs.ts";
import { StackFile, type StackSpec } from "../../../../proto/gen/stacks.ts";
import { FILE_BYTES_MAX, FILE_MODE } from "../../../../proto/model/secrets/files.ts";
import { checkStackSize } from "../../../../proto/model/service/stack-size.ts";
import { withinLimit } from "../../../../proto/base/size-limits.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { own, locationOf, errorAt, sortedBy, withErrorContext } from "../location.ts";
import { type ReadContext, attempt } from "../read-context.ts";
import { routeFiles } from "../schema/routes.ts";
import { secretEnvOf } from "../schema/x-tsswarm.ts";
import type { FileObject, FileUse, Service } from "../types.ts";
import { type StackScope, fullName, isSet, createMessage, stackLabels } from "./scope.ts";
import { earlierInput, noteInput } from "../usage.ts";

type Kind = "secret" | "config";

/** Stops reading once the stack, with its `otherObjects`, exceeds the limits. */
export function stackFiles(scope: StackScope, otherObjects: number): Pick<StackSpec, "secrets" | "configs"> {
  const [secrets, configs] = [declaredFiles("secret", scope), declaredFiles("config", scope)];
  checkStackSize({ objects: otherObjects + secrets.length + configs.length });
  let bytes = 0;
  const read = (kind: Kind, [key, each]: readonly [string, FileObject]): StackFile => {
    const content = (): Uint8Array =>
      withErrorContext(locationOf(each, "file"), `${kind} ${key}`, () =>
        withinLimit(
          contentOf(each, scope.reading),
          { what: `a ${kind}`, max: FILE_BYTES_MAX[kind] },
          each.file ?? "its content",
        ),
      );
    const keepsContent = isKept(kind, key, scope) || undefined;
    if (each.content === undefined) noteInput(scope.reading, kind, key, isExecutable(kind, key, scope));
    if (keepsContent)
      scope.notes.add(
        locationOf(each),
        asWarning(
          "kept-without-source",
          `${kind} ${key} keeps its current content, because its ${each.file === undefined ? "variable is not set" : "file is not read"}`,
        ),
      );
    const data = keepsContent ? Buffer.alloc(0) : (attempt(scope.reading, content) ?? Buffer.from("placeholder"));
    bytes += data.length;
    checkStackSize({ bytes });
    return createMessage(StackFile, {
      name: fullName(scope, key, each),
      labels: stackLabels(scope, each.labels),
      templateDriver: each.template_driver,
      data,
      keepsContent,
    });
  };
  return { secrets: secrets.map((each) => read("secret", each)), configs: configs.map((each) => read("config", each)) };
}

/** Whether pasted files lack a content that their earlier deploy took from its host. */
function isKept(kind: Kind, key: string, { model, reading }: StackScope): boolean {
  const { content, environment, file } = own<FileObject>(model[`${kind}s`], key) ?? {};
  if (content !== undefined || earlierInput(reading, kind, key) === undefined) return false;
  if (environment === undefined) return file !== undefined && file !== reading.directory;
  return file === undefined && own(reading.env, environment) === undefined;
}

function declaredFiles(kind: Kind, scope: StackScope): readonly (readonly [string, FileObject])[] {
  const declared = Object.entries<FileObject>(scope.model[`${kind}s`] ?? {}).filter(
    ([key, { external }]) => external !== true && !(kind === "secret" && isBuildOnly(key, scope)),
  );
  return sortedBy(declared, ([key]) => key);
}

/** A secret that only builds use stays on the build host. */
function isBuildOnly(key: string, { model }: StackScope): boolean {
  const services = Object.values(model.services ?? {});
  const usesIt = ({ secrets = [] }: Pick<Service, "secrets"> = {}): boolean =>
    secrets.some(({ source }) => source === key);
  return (
    services.some(({ build }) => usesIt(build)) &&
    !services.some(
      (service) =>
        usesIt(service) || [...routeFiles(service, "secret"), ...Object.values(secretEnvOf(service))].includes(key),
    )
  );
}

export function contentOf(declared: FileObject, reading: ReadContext): Uint8Array {
  const { file, environment, content, driver } = declared;
  const { envByFile, files, directory } = reading;
  if (isSet(driver)) throw errorAt(undefined, "drivers are not supported: use a file, or make it external");
  if (file === directory || [file, environment, content].filter((each) => each !== undefined).length !== 1)
    throw errorAt(undefined, "exactly one of file, environment, external or (for a config) content is required");
  if (file !== undefined) return files.bytes(file);
  const env = envByFile.get(locationOf(declared, "environment")?.file ?? "") ?? reading.env;
  const text = environment === undefined ? content : own(env, environment);
  if (text === undefined) throw errorAt(undefined, `the variable ${environment ?? ""} is not set`);
  return Buffer.from(text);
}

export function fileReferences(kind: Kind, service: Service, scope: StackScope): readonly FileReference[] {
  const references = (service[`${kind}s`] ?? []).map((use) => {
    const { source = "", target, uid = "0", gid = "0" } = use;
    const declared = own<FileObject>(scope.model[`${kind}s`], source);
    const name = fullName(scope, source, declared);
    const mode = use.mode ?? (isExecutable(kind, source, scope) ? FILE_MODE | 0o111 : FILE_MODE);
    const access = kind === "secret" ? accessOf(use, declared?.file, scope) : undefined;
    return createMessage(FileReference, { name, target: isSet(target) ? target : source, uid, gid, mode, access });
  });
  return sortedBy(references, ({ name }) => name);
}

/** Undefined if the mode is unknown, as for pasted files. The managers then keep the service's current access. */
function accessOf(use: FileUse, file: string | undefined, { reading }: StackScope): SecretAccess | undefined {
  const source = use.mode === undefined && file !== undefined ? reading.files.permissions?.(file) : undefined;
  const mode = use.mode ?? source?.mode;
  // The reference itself says everything if it differs from each default.
  const isComplete = use.mode !== undefined && Number(use.uid) > 0 && Number(use.gid) > 0;
  if (mode === undefined || isComplete) return undefined;
  if ((mode & 0o004) !== 0) return SecretAccess.create();
  // A user namespace has no larger IDs.
  const id = (value = 0): number => (value <= 0xffff ? value : 0);
  return {
    privateMode: mode & 0o770,
    sourceUid: id(source?.uid),
    sourceGid: id(source?.gid),
    setsUid: use.uid !== undefined,
    setsGid: use.gid !== undefined,
    setsMode: use.mode !== undefined,
  };
}

export function variableReferences(service: Service, scope: StackScope): readonly FileReference[] {
  return sortedBy(Object.entries(secretEnvOf(service)), ([env]) => env).map(([env, key]) =>
    createMessage(FileReference, { name: fullName(scope, key, own(scope.model.secrets, key)), env }),
  );
}

/** Compose mounts the file itself, so a script can be run. */
function isExecutable(kind: Kind, key: string, { model, reading }: StackScope): boolean {
  const file = own<FileObject>(model[`${kind}s`], key)?.file;
  if (!reading.isUp || file === undefined) return false;
  return earlierInput(reading, kind, key)?.isExecutable ?? reading.files.isExecutable?.(file) === true;
}
