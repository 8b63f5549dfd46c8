// Package evidencecmd implements "lacre evidence", with which an authority manages the encrypted pictures and videos
// that belong to measurements. Package noticecmd downloads them with the same [Reader] as "lacre evidence get".
package evidencecmd
