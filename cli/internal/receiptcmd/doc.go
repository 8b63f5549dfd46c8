// Package receiptcmd implements "lacre receipt" and "lacre bundle", with which a driver, a customer or an expert
// fetches the proof of one measurement, verifies it, reports on it and renews it.
//
// A receipt proves that a measurement is certified. A bundle adds what is needed to recompute it. Either can have
// companion files beside it, such as FILE.standing with the later statements. Package audit/receiptcheck checks them.
//
// Source: docs/reference/receipts.md.
package receiptcmd
