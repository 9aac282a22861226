// Validates secrets, configs and a container's references to them. Error messages never include the content.

import { FileKind } from "../../../proto/gen/files.ts";
import type { ContainerSpec, FileReference, FileSpec } from "../../../proto/gen/specs.ts";
import { checkFileTemplate } from "../../../proto/model/secrets/file-template.ts";
import { FILE_BYTES_MAX, FILE_KIND_NAMES, type FileKindName, targetPath } from "../../../proto/model/secrets/files.ts";
import { checkLabels } from "./names.ts";
import { type Field, checkEnum, checkList, checkText, invalidField, fieldError } from "./fields.ts";
import { validateVariables } from "./secret-variables.ts";

const NAME = /^[a-zA-Z0-9](?:[a-zA-Z0-9_.-]{0,62}[a-zA-Z0-9])?$/;
const LABELS_BYTES_MAX = 65_536;
const REFERENCES_MAX = 256;
const TARGET_MAX = 4_095;
const OWNER_MAX = 4_294_967_294;

export function fileKindName(kind: FileKind): FileKindName {
  checkEnum({ path: "kind", value: kind }, FileKind);
  return kind === FileKind.SECRET ? "secret" : "config";
}

/** Throws InvalidArgument. */
export function validateFile(noun: FileKindName, { spec, data }: FileContent): void {
  checkFileName({ path: `${noun} name`, value: spec.name });
  checkFileLabels(spec.labels);
  if (!["", "golang"].includes(spec.templateDriver))
    throw invalidField({ path: "template driver", value: spec.templateDriver }, 'only "golang" is supported');
  if (data.length === 0 || data.length > FILE_BYTES_MAX[noun])
    throw fieldError(
      "data",
      `${noun} data must be larger than 0 and at most ${FILE_BYTES_MAX[noun]} bytes; ${spec.name} has ${data.length}`,
    );
  if (spec.templateDriver !== "") checkFileTemplate({ noun, name: spec.name, data });
}

/** Labels are limited in size because they share a Raft log entry with the content. */
export function checkFileLabels(labels: Readonly<Record<string, string>>): void {
  checkLabels({ path: "labels", value: labels });
  if (Buffer.byteLength(Object.entries(labels).join()) > LABELS_BYTES_MAX)
    throw fieldError("labels", `the labels are too long: the maximum is ${LABELS_BYTES_MAX} bytes in total`);
}

export function validateReferences({ path, value: container }: Field<ContainerSpec>): void {
  validateVariables({ path, value: container });
  const taken = new Map(container.mounts.map(({ target }) => [target, "a mount"]));
  for (const noun of FILE_KIND_NAMES)
    checkList({ path: `${path}.${noun}s`, value: container[`${noun}s`] }, REFERENCES_MAX, (field) => {
      checkReference(field);
      const target = targetPath(noun, field.value);
      const subject = `${noun} '${field.value.name}'`;
      if (target === "/")
        throw invalidField({ path: `${field.path}.target`, value: field.value.target }, "it must name a file");
      const other = taken.get(target);
      if (other !== undefined)
        throw fieldError(field.path, `${other} and ${subject} have a conflicting target: '${target}'`);
      taken.set(target, subject);
    });
}

function checkReference({ path, value }: Field<FileReference>): void {
  checkFileName({ path: `${path}.name`, value: value.name });
  checkText({ path: `${path}.target`, value: value.target }, TARGET_MAX);
  for (const key of ["uid", "gid"] as const)
    if (!/^\d{0,10}$/.test(value[key]) || Number(value[key]) > OWNER_MAX)
      throw invalidField({ path: `${path}.${key}`, value: value[key] }, `it must be a number from 0 to ${OWNER_MAX}`);
  if (value.mode !== undefined && value.mode > 0o7777)
    throw invalidField(
      { path: `${path}.mode`, value: `0${value.mode.toString(8)}` },
      "it must be permission bits, such as 0440",
    );
}

function checkFileName(field: Field<string>): void {
  if (!NAME.test(field.value))
    throw invalidField(
      field,
      "only 64 [a-zA-Z0-9-_.] characters allowed, and the start and end character must be [a-zA-Z0-9]",
    );
}

export interface FileContent {
  readonly spec: FileSpec;
  readonly data: Uint8Array;
}
