// Tells the values that only say where another vault keeps a secret. dsvctl has the same list in secretfile/pointers.go.

const POINTERS = [
  /^@Microsoft\.(?:KeyVault|AppConfiguration)\(.*\)$/i,
  /^(?:keyvaultref:)?https:\/\/[\w-]+\.vault\.[\w.:]+\/secrets\/\S+$/i,
  /^\{\{resolve:(?:secretsmanager|ssm|ssm-secure):.+\}\}$/i,
  /^arn:aws[\w-]*:(?:secretsmanager|ssm):[\w-]*:\d*:(?:secret:|parameter\/)\S+$/i,
  /^\$\{ssm:\S+\}$/i,
  /^projects\/[^/\s]+\/(?:locations\/[^/\s]+\/)?secrets\/\S+$/i,
  /^(?:sm|berglas):\/\/\S+$/i,
  /^\$\{sm(?::\/\/|@)\S+\}$/i,
  /^(?:vault|bao):\S+\/\S+#\S+$/i,
  /^\{?vault:\/\/\S+$/i,
  /^<path:\S+#.+>$/i,
  /^(?:\{\{ *)?op:\/\/[^/\n]+\/.+$/i,
  /^(?:secret)?ref\+\w+:\/\/\S+$/i,
  /^keeper:\/\/\S+$/i,
];
const MAX_POINTER = 4096;

/** Returns a warning that names each such value, or "". @param {Map<string, string>} values */
export function pointerWarning(values) {
  const names = [...values]
    .filter(([, value]) => value.length <= MAX_POINTER && POINTERS.some((form) => form.test(value.trim())))
    .map(([name]) => name);
  if (names.length === 0) return "";
  const what = names.length === 1 ? "is only a reference" : "are only references";
  return `${names.join(", ")} ${what} into another vault, which DSV does not follow. If programs need the secret itself, get it from there and store that.`;
}
