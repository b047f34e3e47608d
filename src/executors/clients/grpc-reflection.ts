/** Fetches service descriptors through gRPC reflection, like grpcurl, so that jobs need no `.proto` files. */
import { create, createFileRegistry, type FileRegistry, fromBinary } from '@bufbuild/protobuf';
import { BinaryReader, BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { type DescriptorProto, type FileDescriptorProto, FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt';

export type QueryReflection = (question: Uint8Array) => Promise<Uint8Array>;

/** Field numbers in `reflection.proto`, identical in v1 and v1alpha. */
const FILE_BY_NAME = 3;
const FILE_WITH_SYMBOL = 4;
const RESPONSE_FILES = 4;
const RESPONSE_ERROR = 7;

/** No realistic service needs more files. */
const FILES_MAX = 1_000;

/** Returns the service's file with all its imports, or undefined if the server does not know the service. */
export async function describeService(query: QueryReflection, service: string): Promise<FileRegistry | undefined> {
  const files = new Map<string, FileDescriptorProto>();
  const add = async (field: number, text: string): Promise<boolean> => {
    const response = await query(new BinaryWriter().tag(field, WireType.LengthDelimited).string(text).finish());
    if (partsOf(response, RESPONSE_ERROR).length > 0) return false;
    for (const list of partsOf(response, RESPONSE_FILES)) {
      for (const part of partsOf(list, 1)) {
        const file = fromBinary(FileDescriptorProtoSchema, part);
        file.messageType.forEach(nameInJson);
        files.set(file.name, file);
      }
    }
    return true;
  };
  if (!(await add(FILE_WITH_SYMBOL, service))) return undefined;
  // Some servers send imported files unprompted; others do not.
  for (let name = missingOf(files); name !== undefined; name = missingOf(files)) {
    const isKnown = files.size < FILES_MAX && (await add(FILE_BY_NAME, name)) && files.has(name);
    if (!isKnown) throw new Error(`the reflection service does not provide ${name}, which ${service} needs`);
  }
  const all = create(FileDescriptorProtoSchema, { name: 'all', dependency: [...files.keys()] });
  return createFileRegistry(all, (name) => files.get(name));
}

/** Node.js servers omit JSON field names, so derive them from the proto names. */
function nameInJson({ field, nestedType }: DescriptorProto): void {
  for (const one of field) one.jsonName ||= one.name.replace(/_+(.?)/g, (_, letter: string) => letter.toUpperCase());
  nestedType.forEach(nameInJson);
}

function missingOf(files: ReadonlyMap<string, FileDescriptorProto>): string | undefined {
  for (const { dependency } of files.values()) {
    const missing = dependency.find((name) => !files.has(name));
    if (missing !== undefined) return missing;
  }
  return undefined;
}

function partsOf(message: Uint8Array, field: number): readonly Uint8Array[] {
  const reader = new BinaryReader(message);
  const parts: Uint8Array[] = [];
  while (reader.pos < reader.len) {
    const [number, type] = reader.tag();
    if (number === field && type === WireType.LengthDelimited) parts.push(reader.bytes());
    else reader.skip(type, number);
  }
  return parts;
}
