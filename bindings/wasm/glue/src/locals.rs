//! Renumbers local variables so that a module compresses better, by about 2 %.
//!
//! A third of all instructions name a local, and its index depends on how many parameters and other locals precede it.
//! Unused locals fill the gaps, so that each type starts at the same index in every function. Equal code then has equal
//! bytes.

use crate::Result;
use wasmparser::{FunctionBody, Operator, Parser, Payload, ValType};

const CODE_SECTION: u8 = 10;

pub fn align(module: &[u8]) -> Result<Vec<u8>> {
    let (mut parameters_of_type, mut parameters) = (Vec::new(), Vec::new());
    let (mut before, mut after, mut code) = (0, module.len(), Vec::new());
    for payload in Parser::new(0).parse_all(module) {
        let payload = payload?;
        if let Some((_, place)) = payload.as_section().filter(|(id, _)| *id != CODE_SECTION && code.is_empty()) {
            before = place.end;
        }
        match payload {
            Payload::TypeSection(types) => {
                for signature in types.into_iter_err_on_gc_types() {
                    parameters_of_type.push(signature?.params().len());
                }
            }
            Payload::FunctionSection(functions) => {
                for index in functions {
                    parameters.insert(0, parameters_of_type[index? as usize]);
                }
            }
            Payload::CodeSectionStart { count, range, .. } => (code, after) = (leb128(count as usize), range.end),
            Payload::CodeSectionEntry(body) => {
                let body = renumber(module, &body, parameters.pop().ok_or("a function has no type")?)?;
                code.extend([leb128(body.len()), body].concat());
            }
            _ => {}
        }
    }
    Ok([&module[..before], &[CODE_SECTION], &leb128(code.len()), &code, &module[after..]].concat())
}

fn renumber(module: &[u8], body: &FunctionBody<'_>, parameters: usize) -> Result<Vec<u8>> {
    let mut groups = body.get_locals_reader()?;
    let mut bytes = leb128(groups.get_count() as usize);
    let (mut new_indexes, mut next): (Vec<usize>, _) = ((0..parameters).collect(), parameters);
    for _ in 0..groups.get_count() {
        let (count, kind) = groups.read()?;
        let start = next.max(if kind == ValType::I32 { 11 } else { 32 });
        let end = start + count as usize;
        bytes.extend(leb128(end - next));
        bytes.push(module[groups.original_position() - 1]);
        new_indexes.extend(start..end);
        next = end;
    }
    let mut operators = body.get_operators_reader()?;
    while !operators.eof() {
        let (operator, at) = operators.read_with_offset()?;
        match operator {
            Operator::LocalGet { local_index }
            | Operator::LocalSet { local_index }
            | Operator::LocalTee { local_index } => {
                bytes.push(module[at]);
                bytes.extend(leb128(new_indexes[local_index as usize]));
            }
            _ => bytes.extend(&module[at..operators.original_position()]),
        }
    }
    Ok(bytes)
}

fn leb128(number: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    leb128::write::unsigned(&mut bytes, number as u64).expect("a vector accepts all bytes");
    bytes
}
