// Writes numbers and times for people. Whole numbers may be BigInts.

export const number = new Intl.NumberFormat('en', {maximumFractionDigits: 1}).format;
export const counted = (n, what) => `${number(n)} ${what}${Number(n) === 1 ? '' : 's'}`;
export const difference = (a, b) => BigInt(a) - BigInt(b);

export function bytes(count) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB', 'EiB'];
  const power = Math.floor(Math.log2(Math.max(Number(count), 1)) / 10);
  return `${number(Number(count) / 1024 ** power)} ${units[power]}`;
}

export function duration(millis) {
  const seconds = Math.floor(millis / 1000), minutes = Math.floor(seconds / 60), hours = Math.floor(minutes / 60);
  if (seconds < 1) return `${Math.round(millis)} ms`;
  if (minutes < 1) return `${seconds} s`;
  if (hours < 1) return `${minutes} min ${seconds % 60} s`;
  return hours < 24 ? `${hours} h ${minutes % 60} min` : `${Math.floor(hours / 24)} d ${hours % 24} h`;
}

// localTime is a time in the browser's zone, as an input element takes it; '' for none.
export function localTime(value, length = 19) {
  const date = new Date(value || NaN);
  return isNaN(date) ? '' : new Date(date - date.getTimezoneOffset() * 60000).toISOString().slice(0, length);
}

// universalTime is the value of an input element as the API and links take it.
export const universalTime = local => local && new Date(local).toISOString();

export const time = value => localTime(value, 23).replace('T', ' ') || '–';
