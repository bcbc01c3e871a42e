// The notices of `polyshare run` about typed cells. `usual` is a UsualValues of views/usual_values.py.
import { DATE_LENGTH } from "./fields.js";

const DAY_MS = 86_400_000;

const counted = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;

function isFar(cell, { limits }) {
  if (!limits) return false;
  const value = typeof cell === "number" ? cell : Date.parse(cell.slice(0, DATE_LENGTH)) / DAY_MS;
  return value < limits[0] || value > limits[1];
}

/**
 * The notices about the cells of one column. A model also knows spellings that its categories lack, such as true for
 * yes. So `isIgnored(row)` asks the model whether it takes that cell for an unknown one.
 */
export async function noticesOf({ name, kind, categories }, cells, usual, isIgnored) {
  const isGap = (cell) => cell === "" || Number.isNaN(cell) || usual.gap_codes?.includes(cell);
  const gaps = cells.filter(isGap).length;
  const far = cells.filter((cell) => !isGap(cell) && isFar(cell, usual)).length;
  let unknown = 0;
  for (const [row, cell] of kind === "category" ? cells.entries() : []) {
    if (!isGap(cell) && !categories.includes(cell) && (await isIgnored(row))) unknown++;
  }

  const found = [];
  if (far) found.push(`${counted(far, "value")} far outside the training's range of ${usual.range.join(" to ")}`);
  if (gaps && typeof usual.gap_notice === "string") found.push(counted(gaps, "missing value") + usual.gap_notice);
  if (unknown) found.push(`${counted(unknown, "rare or unknown text")}, in no category`);
  return found.map((text) => `notice: ${name} has ${text}`);
}
