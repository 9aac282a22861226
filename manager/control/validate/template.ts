// Validates the templates that nodes expand in a service spec.

import { errorText } from "../../../proto/base/errors.ts";
import { checkTemplate } from "../../../proto/model/task/template.ts";
import { type Field, invalidField } from "./fields.ts";

/** Text without templates is valid. */
export function checkTemplateField(field: Field<string>): void {
  try {
    checkTemplate(field.value);
  } catch (error) {
    throw invalidField(field, errorText(error));
  }
}
