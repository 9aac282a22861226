// Validates a task's placement settings and generic resources.

import { isSwarmError } from "../../../proto/base/errors.ts";
import { type GenericResource, type Placement, Placement_Strategy, type Platform } from "../../../proto/gen/specs.ts";
import { parseAffinity } from "../../../proto/model/service/affinity.ts";
import { parseConstraint } from "../../../proto/model/service/constraint.ts";
import { isGenericKind } from "../../../proto/model/service/generic-resource.ts";
import {
  type Field,
  checkEnum,
  checkList,
  checkNumber,
  checkText,
  checkUnique,
  invalidField,
  fieldError,
} from "./fields.ts";

const LIST_MAX = 64;
const IMAGE_PLATFORMS_MAX = 200;
/** Maximum length of an OS or architecture name. */
const PLATFORM_PART_MAX = 64;
const TEXT_MAX = 512;
const GENERIC_COUNT_MAX = 1_000_000;

export function checkPlacement({ path, value: placement }: Field<Placement>): void {
  checkConstraints({ path: `${path}.constraints`, value: placement.constraints });
  checkList({ path: `${path}.preferences`, value: placement.preferences }, LIST_MAX, (preference) =>
    checkText({ path: `${preference.path}.spread`, value: preference.value.spread }, TEXT_MAX),
  );
  checkList({ path: `${path}.platforms`, value: placement.platforms }, LIST_MAX, checkPlatform);
  checkList({ path: `${path}.image_platforms`, value: placement.imagePlatforms }, IMAGE_PLATFORMS_MAX, checkPlatform);
  checkEnum({ path: `${path}.strategy`, value: placement.strategy }, Placement_Strategy);
  checkTexts({ path: `${path}.affinities`, value: placement.affinities }, parseAffinity);
  checkList({ path: `${path}.follows`, value: placement.follows }, LIST_MAX, (name) => checkText(name, TEXT_MAX));
  if (placement.beside !== undefined) checkText({ path: `${path}.beside`, value: placement.beside }, TEXT_MAX);
}

export function checkConstraints(field: Field<readonly string[]>): void {
  checkTexts(field, parseConstraint);
}

function checkPlatform({ path, value: { architecture, os } }: Field<Platform>): void {
  checkText({ path: `${path}.os`, value: os }, PLATFORM_PART_MAX);
  checkText({ path: `${path}.architecture`, value: architecture }, PLATFORM_PART_MAX);
}

/** Validates reservations of operator-defined resources. */
export function checkGenericResources(field: Field<readonly GenericResource[]>): void {
  checkList(field, LIST_MAX, ({ path, value: { kind, count, names } }) => {
    if (!isGenericKind(kind))
      throw invalidField(
        { path: `${path}.kind`, value: kind },
        "a kind must be 1 to 63 letters, digits, '-', '_' and '.', and begin and end with a letter or digit",
      );
    checkNumber({ path: `${path}.count`, value: count }, { min: 0, max: GENERIC_COUNT_MAX });
    if (count > 0 && names.length > 0) throw fieldError(path, `${path} has both a count and names: specify only one`);
    checkList({ path: `${path}.names`, value: names }, LIST_MAX, (name) => checkText(name, TEXT_MAX));
    checkUnique({ path: `${path}.names`, value: names }, String, (name) => `${field.path} has ${kind}=${name} twice`);
  });
  checkUnique(
    field,
    ({ kind }) => kind,
    (kind) => `${field.path} has ${kind} twice; specify either one count or names`,
  );
}

function checkTexts({ path, value }: Field<readonly string[]>, parse: (text: string) => unknown): void {
  checkList({ path, value }, LIST_MAX, (item) => {
    checkText(item, TEXT_MAX);
    named(item.path, () => parse(item.value));
  });
}

/** Adds the field path to a parser's error. */
function named(path: string, read: () => unknown): void {
  try {
    read();
  } catch (error) {
    if (isSwarmError(error, "InvalidArgument")) throw fieldError(path, `${path}: ${error.message}`);
    throw error;
  }
}
